#include "actors/tenant_group/missed_messages.hpp"

#include "actors/consumer_group/subscriptions.hpp"
#include "actors/domain/former_groups.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/events.hpp"

namespace queen::actors {

namespace {

struct missed_count {
  uint64_t messages = 0;
  bool is_partial = false; // the queue has more partitions
};

/// Counts the uncancelled messages below the offset `end` of each partition.
missed_count count_missed(const persistence::store& store,
                          domain::queue_id queue,
                          domain::offset_t domain::partition_row::*end) {
  constexpr size_t partitions_max = 1024;
  missed_count count;
  const auto rows =
    domain::scan_prefix(store, domain::key::partitions_of(queue));
  for (size_t read = 0; read < partitions_max && rows->valid();
       ++read, rows->next())
    if (const auto row =
          domain::stored_row<domain::partition_row>(rows->value());
        row.*end > row.cancelled_end)
      count.messages += row.*end - row.cancelled_end;
  count.is_partial = rows->valid();
  return count;
}

std::string describe_missed(uint64_t messages, bool is_lower_bound) {
  if (messages == 0)
    return "an unknown number of messages";
  return (is_lower_bound ? "at least " : "") +
         events::pluralize(messages, "message");
}

} // namespace

std::optional<std::string>
explain_missed_messages(const persistence::store& store,
                        const domain::queue_record& queue,
                        const domain::group_record& subscription) {
  if (subscription.mode != domain::subscription_mode::from_new ||
      stored_subscription(store, queue.tenant, queue.name, subscription.group))
    return std::nullopt;
  const bool removes_partitions = queue.options.idle_partition_seconds != 0;
  if (former_groups::has_former_start(subscription)) {
    const auto lost =
      count_missed(store, queue.id, &domain::partition_row::log_start);
    if (lost.messages == 0)
      return std::nullopt;
    return "retention deleted " +
           describe_missed(lost.messages,
                           lost.is_partial || removes_partitions) +
           " of the recreated queue before the consumer group returned; push "
           "them again if the group needs them";
  }
  if (subscription.since_index != 0)
    return std::nullopt;
  const auto skipped =
    count_missed(store, queue.id, &domain::partition_row::next);
  // A cursor shows that the queue had messages, in partitions that are gone.
  if (skipped.messages == 0 && !skipped.is_partial &&
      !(removes_partitions &&
        domain::scan_prefix(store, domain::key::cursors_of_queue(queue.id))
          ->valid()))
    return std::nullopt;
  return "the new consumer group skips " +
         describe_missed(skipped.messages,
                         skipped.is_partial || removes_partitions) +
         " that the queue had before its first pop. A group also counts as new "
         "if its queue was deleted and it stayed away for over 10 minutes. If "
         "it needs the messages, seek it to an earlier time";
}

} // namespace queen::actors
