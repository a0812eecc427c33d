// Applies the deletion of a queue. Most of its rows have its id or name as a
// prefix and are erased as ranges. Owner and lease rows do not, so the entry
// erases only the first thousand. The rest is unreachable and is erased later:
// owners through the expiry index, leases by the janitor's scan.

#include "actors/replication/applier/apply_effects.hpp"

#include "actors/domain/feature_levels.hpp"
#include "actors/domain/field_codec.hpp"
#include "actors/domain/outcomes.hpp"
#include "actors/domain/removal_times.hpp"
#include "actors/protocol/workflow_rewinds.hpp"
#include "actors/replication/applier/deleted_timers.hpp"
#include "actors/replication/applier/former_groups.hpp"

namespace queen::actors {

using namespace domain;

namespace {

constexpr size_t scattered_rows_max = 1024;

/// The value of an expiry index entry that stands for the remaining owner rows
/// of a queue. The entry's key names the first of them.
struct remaining_owners {
  queue_id queue = 0;
  partition_id last = 0;
};

std::string encode_remaining(const remaining_owners& owners) {
  field_writer out{16};
  out.fixed(owners.queue);
  out.fixed(owners.last);
  return out.done();
}

result<remaining_owners> decode_remaining(std::string_view bytes) {
  field_reader in{bytes};
  remaining_owners out;
  out.queue = in.fixed<uint64_t>();
  out.last = in.fixed<uint64_t>();
  if (!in.done())
    return error{errc::damaged, "invalid cleanup marker of a deleted queue"};
  return out;
}

result<partition_id> partition_at(const persistence::cursor& partitions) {
  queue_id queue = 0;
  partition_id partition = 0;
  if (!partitions.valid() ||
      !key::parse_partition(partitions.key(), queue, partition))
    return error{errc::damaged, "invalid key of a partition row"};
  return partition;
}

result<void> erase_owners(pending_rows& rows, queue_id queue, time_us now) {
  const auto prefix = key::partitions_of(queue);
  const auto partitions = rows.store().scan(prefix, key::prefix_end(prefix));
  partitions->seek(prefix);
  for (size_t i = 0; i < scattered_rows_max && partitions->valid();
       ++i, partitions->next()) {
    const auto partition = TRY(partition_at(*partitions));
    rows.erase_unread(key::owner(partition));
  }
  if (!partitions->valid())
    return {};
  const auto first = TRY(partition_at(*partitions));
  partitions->seek_for_prev(key::partition(queue, UINT64_MAX));
  const auto last = TRY(partition_at(*partitions));
  rows.put_unread(key::expiry_index(now, key::owner(first)),
                  encode_remaining({queue, last}));
  return {};
}

void erase_leases(pending_rows& rows, queue_id queue) {
  const auto prefix = key::cursors_of_queue(queue);
  const auto cursors = rows.store().scan(prefix, key::prefix_end(prefix));
  cursors->seek(prefix);
  for (size_t i = 0; i < scattered_rows_max && cursors->valid();
       ++i, cursors->next()) {
    std::string group;
    partition_id partition = 0;
    const auto cursor = decode_cursor(cursors->value());
    if (key::parse_cursor(cursors->key(), queue, group, partition) && cursor &&
        !cursor->lease_id.nil())
      rows.erase_unread(key::lease(cursor->lease_id, partition));
  }
}

/// Erases the rows that are stored under the queue's name instead of its id.
void erase_named_rows(apply_context& context, const erase_queue& effect,
                      bool written) {
  auto& rows = context.batch.rows;
  if (!effect.keeps_groups) {
    if (context.batch.level >= applies_from::former_groups)
      former_groups::remember(rows, effect, context.batch.level,
                              context.out.stamp);
    rows.erase_prefix(key::groups_of(effect.tenant, effect.name), written);
  }
  deleted_timers::erase(context, effect, written);
  if (context.batch.level >= workflow_rewinds::complete_level)
    rows.erase(workflow_rewinds::mark_key(effect.tenant, effect.name));
  rows.erase(key::queue(effect.tenant, effect.name));
}

} // namespace

std::string deleted_queue_key(queue_id queue) {
  return key::meta("erased_queue_" + std::to_string(queue));
}

result<void> apply_effect(apply_context& context, const erase_queue& effect) {
  auto& batch = context.batch;
  auto& rows = batch.rows;
  const auto queue = effect.queue;
  const bool written = rows.empty();
  batch.queue_ids.observe(queue); // it may only have been planned
  const auto named =
    TRY(rows.read(key::queue(effect.tenant, effect.name), decode_queue));
  TRY(erase_owners(rows, queue, context.out.stamp));
  batch.heads.drop_queue(queue, [&](const partition_head& head) {
    if (head.changed) // it may not be in the store yet
      rows.erase_unread(key::owner(head.partition));
  });
  erase_leases(rows, queue);
  // The name may belong to a newer queue by now.
  if (!named || named->id == queue)
    erase_named_rows(context, effect, written);
  for (const auto& prefix :
       {key::partitions_of(queue), key::partition_names_of(queue),
        key::appends_of_queue(queue), key::cursors_of_queue(queue),
        key::dead_letters_of(queue), key::dead_letter_ages_of(queue),
        key::retention_index_of(queue), key::flows_of(queue)})
    rows.erase_prefix(prefix, written);
  if (batch.accounts.drop(queue)) {
    rows.erase_unread(key::accounts(queue));
    rows.erase_prefix(key::idle_index_of(queue), written);
  }
  if (batch.tallies.drop(queue)) {
    rows.erase_unread(key::tally(queue));
    rows.erase_prefix(key::tally_index_of(queue), written);
  }
  for (const auto& row_key :
       {removal_times::deleted_key(queue), removal_times::cancelled_key(queue)})
    if (rows.get(row_key))
      rows.erase(row_key);
  rows.erase(key::queue_by_id(queue));
  const auto marker = deleted_queue_key(queue);
  rows.put(marker, "");
  batch.move_expiry(marker, 0,
                    context.out.stamp +
                      int64_t{outcomes::ranges_kept} * outcomes::range_us);
  context.out.erased_queues.push_back(queue);
  return {};
}

result<uint32_t> resume_owner_cleanup(pending_rows& rows,
                                      const persistence::cursor& marker,
                                      time_us due, const std::string& from,
                                      uint32_t limit) {
  const auto remaining = TRY(decode_remaining(marker.value()));
  rows.erase_unread(marker.key());
  const auto owners =
    rows.store().scan(from, key::prefix_end(key::owner(remaining.last)));
  uint32_t examined = 0;
  for (owners->seek(from); examined < limit && owners->valid();
       owners->next(), ++examined) {
    const auto queue = TRY(decode_number(owners->value()));
    if (queue == remaining.queue)
      rows.erase_unread(owners->key());
  }
  if (owners->valid())
    rows.put_unread(key::expiry_index(due, owners->key()), marker.value());
  return examined;
}

} // namespace queen::actors
