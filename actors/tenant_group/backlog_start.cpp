#include "actors/tenant_group/backlog_start.hpp"

#include "actors/consumer_group/subscriptions.hpp"
#include "actors/domain/stored_rows.hpp"

namespace queen::actors {

namespace {

bool has_messages_since(const persistence::store& store, domain::queue_id queue,
                        domain::time_us from) {
  constexpr size_t partitions_max = 1024;
  const auto prefix = domain::key::partitions_of(queue);
  const auto end = domain::key::prefix_end(prefix);
  const auto rows = store.scan(prefix, end);
  rows->seek_for_prev(end);
  for (size_t read = 0; read < partitions_max && rows->valid();
       ++read, rows->prev())
    if (const auto row =
          domain::stored_row<domain::partition_row>(rows->value());
        row.first_deliverable() < row.next && row.last_at >= from)
      return true;
  return false;
}

} // namespace

backlog_start classify_start(const persistence::store& store,
                             const domain::queue_record& queue,
                             const domain::group_record& subscription) {
  using domain::subscription_mode;
  const auto& group = subscription.group;
  if (subscription.mode == subscription_mode::from_new ||
      stored_subscription(store, queue.tenant, queue.name, group) ||
      !has_messages_since(
        store, queue.id,
        subscription.mode == subscription_mode::all ? 0 : subscription.from) ||
      domain::scan_prefix(store, domain::key::cursors_of(queue.id, group))
        ->valid())
    return backlog_start::none;
  return domain::scan_prefix(store, domain::key::cursors_of_queue(queue.id))
             ->valid()
           ? backlog_start::after_other_groups
           : backlog_start::first_reader;
}

} // namespace queen::actors
