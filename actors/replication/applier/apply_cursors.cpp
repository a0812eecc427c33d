// Applies the cursors, leases, subscriptions and flow policies of consumer
// groups.

#include "actors/replication/applier/apply_effects.hpp"

#include "actors/consumer_group/subscriptions.hpp"
#include "actors/domain/feature_levels.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/replication/applier/former_groups.hpp"

namespace queen::actors {

using namespace domain;

namespace {

result<uuid> tenant_of_head(const apply_batch& batch, partition_head& head) {
  if (head.tenant.nil()) {
    const auto address = TRY(batch.find_queue(head.queue));
    if (!address)
      return error{errc::damaged,
                   "queue " + std::to_string(head.queue) + " has no address"};
    head.tenant = address->tenant;
  }
  return head.tenant;
}

} // namespace

result<void> apply_effect(apply_context& context, const put_cursor& effect) {
  auto& batch = context.batch;
  auto* head = TRY(batch.find_head(effect.queue, effect.partition));
  if (!effect.closed_lease.nil())
    batch.rows.erase_unread(key::lease(effect.closed_lease, effect.partition));
  if (!head)
    return {};
  batch.rows.put_unread(
    key::cursor(effect.queue, effect.group, effect.partition),
    encode_inline(effect.cursor, batch.level));
  if (!effect.cursor.lease_id.nil()) {
    const auto tenant = TRY(tenant_of_head(batch, *head));
    batch.rows.put_unread(
      key::lease(effect.cursor.lease_id, effect.partition),
      encode_inline(lease_row{effect.queue, effect.group, tenant},
                    batch.level));
  }
  batch.tallies.on_cursor(effect, context.out);
  tally_update tally{batch, *head};
  tally.on_cursor(effect);
  tally.finish();
  context.out.cursors.push_back(
    {effect.queue, effect.partition, effect.group, effect.cursor});
  return {};
}

result<void> apply_effect(apply_context& context, const erase_cursor& effect) {
  auto& rows = context.batch.rows;
  if (!effect.closed_lease.nil())
    rows.erase_unread(key::lease(effect.closed_lease, effect.partition));
  context.batch.tallies.outdate(effect.queue, context.out);
  rows.erase_unread(key::cursor(effect.queue, effect.group, effect.partition));
  context.out.cursors.push_back(
    {effect.queue, effect.partition, effect.group, {}, true});
  return {};
}

result<void> apply_effect(apply_context& context, const end_lease& effect) {
  auto& rows = context.batch.rows;
  const auto lease_key = key::lease(effect.lease, effect.partition);
  const auto lease = TRY(rows.read(lease_key, decode_lease));
  if (!lease)
    return {};
  const auto cursor_key =
    key::cursor(lease->queue, lease->group, effect.partition);
  const auto cursor = TRY(rows.read(cursor_key, decode_cursor));
  // The lease may have been extended while this entry was in flight.
  if (!cursor || cursor->lease_id != effect.lease ||
      cursor->expires_at <= context.out.stamp)
    rows.erase_unread(lease_key);
  return {};
}

result<void> apply_effect(apply_context& context, const put_group& effect) {
  auto& batch = context.batch;
  const auto row_key =
    key::group(effect.tenant, effect.group.queue, effect.group.group);
  const auto stored = batch.level >= applies_from::keeps_subscription
                        ? read_row<group_record>(batch.rows.store(), row_key)
                        : std::nullopt;
  // A consumer group may store its subscription again while a pause or a new
  // filter is in flight. The stored row is then the newer one.
  if (stored && stored->created_at == effect.group.created_at)
    return {};
  if (batch.level >= applies_from::former_groups)
    former_groups::forget(batch.rows, effect.tenant, effect.group);
  auto group = effect.group;
  if (batch.level >= applies_from::keeps_seek_start && stored &&
      awaits_first_pop(stored))
    group = with_start_of(*stored, std::move(group));
  // The default group can be paused before its first pop.
  if (stored && group.group == queue_mode_group)
    group.paused = stored->paused;
  // The leader does not know the index of an entry that it proposes.
  if (group.mode == subscription_mode::from_new && group.since_index == 0)
    group.since_index = context.out.index;
  batch.rows.put_unread(row_key, encode(group, batch.level));
  batch.tallies.on_subscription({effect.tenant, group}, context.out);
  context.out.groups.push_back({effect.tenant, std::move(group)});
  return {};
}

result<void> apply_effect(apply_context& context, const change_group& effect) {
  auto& batch = context.batch;
  auto& group = context.out.changed_groups.emplace_back(effect).group;
  if (group.where_since == this_entry)
    group.where_since = context.out.index;
  const auto row_key = key::group(effect.tenant, group.queue, group.group);
  batch.tallies.on_subscription(effect, context.out);
  if (effect.erased)
    batch.rows.erase_unread(row_key);
  else
    batch.rows.put_unread(row_key, encode(group, batch.level));
  // This subscription had replaced the mark of a deleted queue's group.
  if (effect.erased && batch.level >= former_groups::long_retention_level &&
      former_groups::has_former_start(group) &&
      !batch.rows.get(key::queue(effect.tenant, group.queue))) {
    const auto mark_key = former_groups::former_group_row(row_key);
    const auto expires_at = context.out.stamp + former_groups::retention_us;
    former_groups::forget(batch.rows, effect.tenant, group);
    batch.rows.put(mark_key, encode_number(static_cast<uint64_t>(expires_at)));
    batch.rows.put_unread(key::expiry_index(expires_at, mark_key), "");
  }
  return {};
}

result<void> apply_effect(apply_context& context, const put_flow& effect) {
  auto& batch = context.batch;
  const auto queue = TRY(batch.find_queue(effect.queue));
  if (!queue)
    return {};
  const auto row_key = key::flow(effect.queue, effect.group);
  if (effect.policy)
    batch.rows.put_unread(row_key, encode(*effect.policy, batch.level));
  else
    batch.rows.erase_unread(row_key);
  context.out.flows.push_back(effect);
  return {};
}

} // namespace queen::actors
