#include "persistence/store/buffer/row_table.hpp"

#include "config/ensure.hpp"

#include <boost/endian/conversion.hpp>

#include <algorithm>
#include <span>

namespace queen::persistence {

namespace {

// A buffered_row and its entries in the indexes.
constexpr size_t row_overhead_bytes = 88;

uint8_t table_of(std::string_view key) {
  return key.empty() ? 0 : static_cast<uint8_t>(key.front());
}

struct sort_item {
  uint64_t digit = 0; // the eight bytes of the key that are being sorted
  const buffered_row* row = nullptr;
};

uint64_t digit_of(std::string_view key, size_t offset) {
  unsigned char bytes[8] = {};
  if (offset + sizeof bytes <= key.size())
    std::memcpy(bytes, key.data() + offset, sizeof bytes);
  else if (offset < key.size())
    std::memcpy(bytes, key.data() + offset, key.size() - offset);
  return boost::endian::load_big_u64(bytes);
}

// Keys have long common prefixes. Sorting eight bytes at a time reads each
// prefix once, instead of in every comparison.
void sort_by_key(std::span<sort_item> items, size_t offset) {
  constexpr size_t few = 8, offset_max = 96;
  if (items.size() <= few || offset > offset_max)
    return std::sort(items.begin(), items.end(), [](auto& a, auto& b) {
      return a.row->key.bytes < b.row->key.bytes;
    });
  for (auto& item : items)
    item.digit = digit_of(item.row->key.bytes, offset);
  const auto by_digit = [](auto& a, auto& b) { return a.digit < b.digit; };
  if (!std::is_sorted(items.begin(), items.end(), by_digit))
    std::stable_sort(items.begin(), items.end(), by_digit);
  for (size_t begin = 0, end = 0; begin < items.size(); begin = end) {
    while (end < items.size() && items[end].digit == items[begin].digit)
      ++end;
    if (end - begin > 1)
      sort_by_key(items.subspan(begin, end - begin), offset + 8);
  }
}

} // namespace

std::optional<shared_row> buffered_row::share() const {
  if (erased)
    return std::nullopt;
  return owner ? shared_row{*owner, value} : shared_row::copy_of(value);
}

buffered_row& row_table::add(const hashed_key& key) {
  bytes_ += key.bytes.size() + row_overhead_bytes;
  auto* memory = arena_.allocate(sizeof(buffered_row));
  auto* row = new (memory) buffered_row{{arena_.copy(key.bytes), key.hash}};
  by_key_.insert(row);
  auto& part = by_first_byte_[table_of(key.bytes)];
  if (!part)
    part = &tables_[table_of(key.bytes)];
  part->rows.push_back(row);
  return *row;
}

void row_table::write(row_change&& change) {
  ENSURE(change.type != row_change::kind::erase_range);
  const hashed_key key{change.key};
  const auto known = by_key_.find(key);
  auto& row = known == by_key_.end() ? add(key) : **known;
  bytes_ += change.value.size();
  row.erased = change.erases();
  row.value = change.owner ? change.value : arena_.copy(change.value);
  row.owner =
    change.owner ? &owners_.emplace_back(std::move(change.owner)) : nullptr;
}

const buffered_row* row_table::find(const hashed_key& key) const {
  if (!by_first_byte_[table_of(key.bytes)])
    return nullptr;
  const auto known = by_key_.find(key);
  return known == by_key_.end() ? nullptr : *known;
}

void row_table::clear() {
  constexpr size_t kept_rows_max = 4096;
  if (by_key_.size() > kept_rows_max)
    return void(*this = row_table{});
  by_key_.clear();
  for (auto& [letter, part] : tables_) {
    part.rows.clear();
    part.ordered.clear();
  }
  owners_.clear();
  arena_.clear();
  bytes_ = 0;
}

row_table::row_list row_table::sorted() const {
  row_list out;
  out.reserve(by_key_.size());
  std::vector<sort_item> items;
  for (const auto& [letter, part] : tables_) {
    items.clear();
    for (const auto* row : part.rows)
      items.push_back({0, row});
    sort_by_key(items, 1);
    for (const auto& item : items)
      out.push_back(item.row);
  }
  return out;
}

row_table::row_list row_table::range(std::string_view lower,
                                     std::string_view upper, size_t limit) {
  const auto below_upper = [upper](std::string_view key) {
    return upper.empty() || key < upper;
  };
  row_list out;
  for (auto& [letter, part] : tables_) {
    const std::string first_byte(letter == 0 ? 0 : 1,
                                 static_cast<char>(letter));
    if (letter < table_of(lower) || !below_upper(first_byte))
      continue;
    for (auto i = part.ordered.size(); i < part.rows.size(); ++i)
      part.ordered.emplace_hint(part.ordered.end(), part.rows[i]->key.bytes,
                                part.rows[i]);
    for (auto row = part.ordered.lower_bound(lower);
         row != part.ordered.end() && below_upper(row->first); ++row) {
      out.push_back(row->second);
      if (out.size() == limit)
        return out;
    }
  }
  return out;
}

} // namespace queen::persistence
