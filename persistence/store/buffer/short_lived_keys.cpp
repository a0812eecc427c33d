#include "persistence/store/buffer/short_lived_keys.hpp"

namespace queen::persistence {

namespace {

// A refresh that finds too many keys costs as much as a few batches.
constexpr unsigned batches_between_refreshes = 1024;

} // namespace

void short_lived_keys::refresh(const store& source) {
  if (known_ || batches_until_refresh_-- > 0)
    return;
  batches_until_refresh_ = batches_between_refreshes;
  const std::string first(1, table_);
  const auto rows =
    source.scan(first, std::string(1, static_cast<char>(table_ + 1)));
  keys_.clear();
  for (rows->seek(first); rows->valid(); rows->next()) {
    if (keys_.size() == keys_max)
      return decltype(keys_){}.swap(keys_);
    keys_.emplace(rows->key());
  }
  known_ = true; // last, because a read may be cancelled or fail
}

void short_lived_keys::add(std::string_view key) {
  keys_.emplace(key);
  if (keys_.size() <= keys_max)
    return;
  invalidate();
  batches_until_refresh_ = batches_between_refreshes;
}

bool short_lived_keys::admit(const buffered_row& row) {
  if (!tracks(row))
    return true;
  if (!row.erased)
    add(row.key.bytes);
  return !row.erased || keys_.contains(row.key.bytes);
}

void short_lived_keys::written(const buffered_row& row) {
  if (row.erased && tracks(row))
    keys_.erase(row.key.bytes);
}

void short_lived_keys::invalidate() {
  known_ = false;
  decltype(keys_){}.swap(keys_);
  batches_until_refresh_ = 0;
}

} // namespace queen::persistence
