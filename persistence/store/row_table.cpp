#include "persistence/store/row_table.hpp"

#include "config/ensure.hpp"

#include <algorithm>

namespace queen::persistence {

namespace {

// A row_change and its entries in the indexes.
constexpr size_t row_overhead_bytes = 100;

uint8_t table_of(std::string_view key) {
  return key.empty() ? 0 : static_cast<uint8_t>(key.front());
}

} // namespace

void row_table::write(row_change change) {
  ENSURE(change.type != row_change::kind::erase_range);
  bytes_ += change.value.size();
  if (!change.owner)
    change.value = arena_.copy(change.value);
  if (const auto known = by_key_.find(change.key); known != by_key_.end()) {
    change.key = known->first;
    *known->second = std::move(change);
    return;
  }
  bytes_ += change.key.size() + row_overhead_bytes;
  change.key = arena_.copy(change.key);
  auto& added = rows_.emplace_back(std::move(change));
  by_key_.emplace(added.key, &added);
  tables_[table_of(added.key)].rows.push_back(&added);
}

const row_change* row_table::find(std::string_view key) const {
  const auto known = empty() ? by_key_.end() : by_key_.find(key);
  return known == by_key_.end() ? nullptr : known->second;
}

row_table::row_list row_table::sorted() const {
  const auto by_key = [](auto* a, auto* b) { return a->key < b->key; };
  row_list out;
  out.reserve(rows_.size());
  for (const auto& [letter, part] : tables_) {
    const auto first =
      out.insert(out.end(), part.rows.begin(), part.rows.end());
    // Indexes by time arrive in order. A merge sort needs the fewest
    // comparisons.
    if (!std::is_sorted(first, out.end(), by_key))
      std::stable_sort(first, out.end(), by_key);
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
    const auto first_byte =
      part.rows.front()->key.substr(0, letter == 0 ? 0 : 1);
    if (letter < table_of(lower) || !below_upper(first_byte))
      continue;
    for (auto i = part.ordered.size(); i < part.rows.size(); ++i)
      part.ordered.emplace_hint(part.ordered.end(), part.rows[i]->key,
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
