#include "actors/replication/applier/pending_rows.hpp"

#include "actors/domain/rows.hpp"

#include <algorithm>

namespace queen::actors {

pending_rows::pending_rows(persistence::store& store)
  : store_(store), batch_(store.new_batch()) {}

void pending_rows::put(std::string_view key, std::string_view value) {
  batch_->put(key, value);
  overlay_.write({change_kind::put, key, value});
}

void pending_rows::erase(std::string_view key) {
  batch_->erase(key);
  overlay_.write({change_kind::erase, key});
}

void pending_rows::list_ahead(std::string_view begin, std::string_view end) {
  constexpr size_t keys_max = 64;
  if (listed_from_ <= begin && begin < listed_.end)
    return;
  listed_ = store_.list_slice(begin, end, keys_max);
  listed_from_ = begin;
}

std::vector<persistence::stored_key>
pending_rows::list_keys(std::string_view begin, std::string_view end,
                        size_t limit) const {
  if (begin < listed_from_ || end > listed_.end)
    return store_.list_keys(begin, end, limit);
  std::vector<persistence::stored_key> keys;
  for (auto next = std::partition_point(
         listed_.keys.begin(), listed_.keys.end(),
         [begin](auto& stored) { return stored.key < begin; });
       next != listed_.keys.end() && next->key < end && keys.size() < limit;
       ++next)
    keys.push_back(*next);
  return keys;
}

// Point deletions are preferred: each range tombstone slows down reads until it
// is compacted away.
pending_rows::size_sample pending_rows::erase_written(std::string_view begin,
                                                      std::string_view end) {
  constexpr size_t keys_max = 32;
  constexpr uint64_t bytes_max = 1 << 20; // more deserves a checkpoint
  auto keys = list_keys(begin, end, keys_max + 1);
  size_sample sample;
  if (keys.size() > keys_max) {
    sample.end = std::move(keys.back().key);
    keys.pop_back();
  }
  for (const auto& stored : keys)
    sample.bytes += stored.bytes;
  const bool bulk = !sample.end.empty() || sample.bytes > bytes_max;
  if (bulk) {
    ++bulk_erases_;
    batch_->erase_range(begin, end);
    return sample;
  }
  for (const auto& stored : keys)
    batch_->erase(stored.key);
  return sample;
}

void pending_rows::erase_prefix(const std::string& prefix, bool written) {
  if (written)
    erase_written(prefix, end_of(prefix));
  else
    batch_->erase_range(prefix, end_of(prefix));
  for (const auto* row : overlay_.range(prefix, end_of(prefix)))
    overlay_.write({change_kind::erase, row->key.bytes});
  erased_prefixes_.push_back(prefix);
}

void pending_rows::put_unread(std::string_view key, std::string_view value) {
  batch_->put(key, value);
}

void pending_rows::put_unread(std::string_view key,
                              const persistence::shared_row& value) {
  batch_->put_shared(key, value);
}

void pending_rows::erase_unread(std::string_view key) {
  batch_->erase(key);
}

void pending_rows::erase_range_unread(std::string_view begin,
                                      std::string_view end) {
  batch_->erase_range(begin, end);
}

std::optional<std::string> pending_rows::get(std::string_view key) const {
  persistence::row_buffer row;
  return get_into(key, row) ? std::optional{row.take()} : std::nullopt;
}

bool pending_rows::get_into(std::string_view key,
                            persistence::row_buffer& out) const {
  if (const auto* row = overlay_.find(key)) {
    out.append(row->value);
    return !row->erased;
  }
  return !erased(key) && store_.get_into(key, out);
}

result<void> pending_rows::write() {
  TRY(store_.write(*batch_));
  if (!overlay_.empty())
    overlay_.clear();
  erased_prefixes_.clear();
  listed_ = {};
  return {};
}

bool pending_rows::erased(std::string_view key) const {
  return std::any_of(
    erased_prefixes_.begin(), erased_prefixes_.end(),
    [&](const std::string& prefix) { return key.starts_with(prefix); });
}

std::string pending_rows::end_of(std::string_view prefix) {
  // Every table's first byte is a letter, so a prefix always has an end.
  return domain::key::prefix_end(prefix);
}

} // namespace queen::actors
