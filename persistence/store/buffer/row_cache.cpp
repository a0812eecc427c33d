#include "persistence/store/buffer/row_cache.hpp"

#include "config/inline_bytes.hpp"

#include <algorithm>
#include <cstring>
#include <limits>

namespace queen::persistence {

namespace {

// Larger ones are not what this is for, and few of them would push out many.
constexpr size_t row_bytes_max = 512;

} // namespace

row_cache::row_cache(size_t bytes_max, const std::optional<std::string>& tables)
  : bytes_max_(std::min<size_t>(bytes_max, std::numeric_limits<place>::max())),
    gap_at_(bytes_max_), places_(0, by_key{this}, by_key{this}) {
  if (!tables)
    tables_.set();
  for (const char table : tables.value_or(""))
    tables_.set(static_cast<uint8_t>(table));
}

row_cache::lengths row_cache::lengths_at(place at) const {
  lengths out;
  std::memcpy(&out, rows_.get() + at, sizeof out);
  return out;
}

std::string_view row_cache::key_at(place at) const {
  return {rows_.get() + at + sizeof(lengths), lengths_at(at).key};
}

std::string_view row_cache::value_at(place at) const {
  auto both = lengths_at(at);
  return {rows_.get() + at + sizeof(lengths) + both.key, both.value};
}

std::optional<std::string_view> row_cache::find(const hashed_key& key) const {
  const auto here = takes(key.bytes) ? places_.find(key) : places_.end();
  if (here == places_.end())
    return std::nullopt;
  auto header = lengths_at(here->at);
  header.was_read = 1;
  std::memcpy(rows_.get() + here->at, &header, sizeof header);
  return value_at(here->at);
}

bool row_cache::drop_oldest() {
  if (oldest_ == gap_at_) {
    filled_ -= bytes_max_ - gap_at_;
    gap_at_ = bytes_max_;
    oldest_ = 0;
    return false;
  }
  auto at = static_cast<place>(oldest_);
  // Unless it was erased, or written again since.
  const auto dropped =
    places_.erase(slot{static_cast<uint32_t>(hashed_key{key_at(at)}.hash), at});
  auto both = lengths_at(at);
  auto bytes = sizeof both + both.key + both.value;
  oldest_ += bytes;
  filled_ -= bytes;
  return dropped != 0;
}

// Frees a margin ahead of `make_room`, which would drop any row.
void row_cache::keep_rows_in_use() {
  const auto margin = std::min(3 * row_bytes_max, bytes_max_ / 4);
  for (int moves_left = 32; bytes_max_ - filled_ < margin;) {
    const auto at = static_cast<place>(oldest_);
    if (!drop_oldest() || !lengths_at(at).was_read || moves_left-- <= 0)
      continue;
    inline_bytes<row_bytes_max> key, value;
    key.append(key_at(at));
    value.append(value_at(at));
    append(key, value);
  }
}

size_t row_cache::make_room(size_t bytes) {
  if (next_ + bytes > bytes_max_) {
    // The rows between here and the end, if any, are the oldest.
    while (filled_ > 0 && oldest_ >= next_)
      drop_oldest();
    gap_at_ = next_;
    filled_ += bytes_max_ - next_;
    next_ = 0;
  }
  while (bytes_max_ - filled_ < bytes)
    drop_oldest();
  return next_;
}

void row_cache::put(const hashed_key& key, std::string_view value) {
  if (!takes(key.bytes))
    return;
  auto bytes = sizeof(lengths) + key.bytes.size() + value.size();
  if (bytes > std::min(row_bytes_max, bytes_max_))
    return erase(key);
  if (auto here = places_.find(key); here != places_.end()) {
    auto before = value_at(here->at);
    if (before.size() == value.size()) {
      std::memcpy(rows_.get() + (before.data() - rows_.get()), value.data(),
                  value.size());
      return;
    }
    places_.erase(here);
  }
  keep_rows_in_use();
  append(key, value);
}

void row_cache::append(const hashed_key& key, std::string_view value) {
  const auto bytes = sizeof(lengths) + key.bytes.size() + value.size();
  if (!rows_)
    rows_ = std::make_unique_for_overwrite<char[]>(bytes_max_);
  auto at = make_room(bytes);
  lengths both{static_cast<uint16_t>(key.bytes.size()), 0,
               static_cast<uint16_t>(value.size())};
  auto to = rows_.get() + at;
  std::memcpy(to, &both, sizeof both);
  std::memcpy(to + sizeof both, key.bytes.data(), key.bytes.size());
  std::memcpy(to + sizeof both + key.bytes.size(), value.data(), value.size());
  next_ = at + bytes;
  filled_ += bytes;
  places_.insert({static_cast<uint32_t>(key.hash), static_cast<place>(at)});
}

void row_cache::erase(const hashed_key& key) {
  if (takes(key.bytes))
    if (auto here = places_.find(key); here != places_.end())
      places_.erase(here);
}

// Ranges of the tables that are kept here go with their queue: rarely enough.
void row_cache::erase_range(std::string_view begin, std::string_view end) {
  for (size_t table = 0; table < tables_.size(); ++table) {
    const std::string first(1, static_cast<char>(table));
    if (tables_[table] && begin.substr(0, 1) <= first && end > first)
      return clear();
  }
}

void row_cache::clear() {
  // The memory stays: whoever deletes queues may do so all the time.
  places_.clear();
  oldest_ = next_ = filled_ = 0;
  gap_at_ = bytes_max_;
}

} // namespace queen::persistence
