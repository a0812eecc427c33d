// Applies the janitor's effects: trimming partitions and erasing expired rows.
// Neither reads a message from disk.

#include "actors/replication/applier/apply_effects.hpp"

#include "actors/domain/feature_levels.hpp"
#include "actors/domain/removal_times.hpp"
#include "actors/replication/applier/deleted_timers.hpp"
#include "config/ensure.hpp"

namespace queen::actors {

using namespace domain;

namespace {

result<offset_t> first_offset_of(std::string_view append_key) {
  queue_id queue = 0;
  partition_id partition = 0;
  offset_t first = 0;
  if (!key::parse_append(append_key, queue, partition, first))
    return error{errc::damaged, "invalid key of an append row"};
  return first;
}

/// The first offset of the row that holds `offset`. That is usually `offset`
/// itself, so the search goes backwards in growing windows.
result<offset_t> row_start(const persistence::store& store,
                           const partition_head& head, offset_t offset) {
  offset_t end = offset + 1;
  for (offset_t width = 1; end > head.row.rows_from; width *= 2) {
    const auto begin = end - std::min(width, end - head.row.rows_from);
    const auto keys =
      store.list_keys(key::append(head.queue, head.partition, begin),
                      key::append(head.queue, head.partition, end), width);
    if (!keys.empty())
      return first_offset_of(keys.back().key);
    end = begin;
  }
  return error{errc::damaged, "partition " + std::to_string(head.partition) +
                                " has no row at offset " +
                                std::to_string(offset)};
}

/// Erases the rows that end at or before `offset`.
result<void> erase_appends(apply_batch& batch, partition_head& head,
                           offset_t offset) {
  auto& row = head.row;
  if (offset == row.rows_from)
    return {};
  auto keep_from = row.next;
  if (offset < row.next)
    keep_from = TRY(row_start(batch.rows.store(), head, offset));
  ENSURE(row.rows_from <= keep_from && keep_from <= offset);
  ENSURE(offset <= row.log_start); // no readable message is erased
  persistence::erased_range erased{
    key::append(head.queue, head.partition, row.rows_from),
    key::append(head.queue, head.partition, keep_from)};
  const auto sample = batch.rows.erase_written(erased.lower, erased.upper);
  erased.bytes = sample.bytes;
  if (!sample.end.empty()) {
    const auto sampled_to = TRY(first_offset_of(sample.end));
    erased.bytes =
      sample.bytes / (sampled_to - row.rows_from) * (keep_from - row.rows_from);
  }
  batch.space.erased.add(erased);
  row.rows_from = keep_from;
  return {};
}

} // namespace

result<void> record_removal(apply_batch& batch, const std::string& row_key,
                            time_us pushed_at) {
  if (batch.level < applies_from::removal_times)
    return {};
  const auto time = static_cast<uint64_t>(pushed_at);
  if (TRY(batch.rows.read(row_key, decode_number)).value_or(0) < time)
    batch.rows.put(row_key, encode_number(time));
  return {};
}

result<void> apply_effect(apply_context& context,
                          const trim_partition& effect) {
  auto& batch = context.batch;
  auto* head = TRY(batch.find_head(effect.queue, effect.partition));
  if (!head)
    return {};
  auto& row = head->row;
  // A trim that was planned at a lower format level has no time.
  if (effect.upto > row.log_start)
    TRY(record_removal(batch, removal_times::deleted_key(effect.queue),
                       effect.newest_at != 0 ? effect.newest_at : row.last_at));
  tally_update tally{batch, *head};
  row.log_start = std::clamp(effect.upto, row.log_start, row.next);
  tally.finish();
  // Jobs expire in the order of their ids.
  constexpr partition_id listed_ahead = 64;
  const auto& trims = context.out.trims;
  if (effect.rows_from == 1 && !trims.empty() &&
      effect.partition - trims.back().partition < listed_ahead / 8)
    batch.rows.list_ahead(
      key::append(effect.queue, effect.partition, 0),
      key::appends_of(effect.queue, effect.partition + listed_ahead));
  TRY(erase_appends(
    batch, *head, std::clamp(effect.rows_from, row.rows_from, row.log_start)));
  auto list_at = effect.list_at;
  if (row.next != effect.next) // messages were appended meanwhile
    list_at = std::min(list_at, context.out.stamp);
  batch.move_retention(*head, row.rows_from < row.next ? list_at : 0);
  batch.heads.mark_changed(*head);
  account_trim(context, *head, effect.erased_bytes);
  context.out.trims.push_back(
    {effect.queue, effect.partition, row.log_start, row.rows_from});
  return {};
}

result<void> apply_effect(apply_context& context, const end_rows& effect) {
  auto& batch = context.batch;
  const auto now = context.out.stamp;
  const auto prefix = key::expiry_index_prefix();
  const auto index =
    batch.rows.store().scan_index(prefix, key::expiry_index(now + 1, ""));
  index->seek(prefix);
  for (uint32_t examined = 0; examined < effect.limit && index->valid();
       ++examined, index->next()) {
    time_us due = 0;
    std::string row_key;
    if (!key::parse_expiry_index(index->key(), due, row_key))
      return error{errc::damaged, "invalid key in the expiry index"};
    ENSURE(due <= now);
    if (deleted_timers::is_marker(row_key)) {
      examined += TRY(deleted_timers::resume(context, index->key(), row_key,
                                             effect.limit - examined));
      continue;
    }
    if (!index->value().empty()) {
      examined += TRY(resume_owner_cleanup(batch.rows, *index, due, row_key,
                                           effect.limit - examined));
      continue;
    }
    const bool watched =
      TRY(batch.changes.row_expired(row_key, now, batch.level));
    context.out.keys_expired = context.out.keys_expired || watched;
    batch.space.records.add_unread(batch.rows, row_key);
    batch.rows.erase(row_key);
    batch.rows.erase_unread(index->key());
  }
  return batch.changes.record_unindexed_expiries(batch.level);
}

} // namespace queen::actors
