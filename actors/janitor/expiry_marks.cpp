#include "actors/janitor/expiry_marks.hpp"

#include "actors/consumer_group/readers.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/janitor/janitor_state.hpp"
#include "actors/partition/group_filter.hpp"
#include "actors/partition/message_range.hpp"
#include "actors/protocol/events.hpp"

#include <algorithm>

namespace queen::actors {

using namespace domain;

namespace {

constexpr time_us expiry_mark_renewal_us = 60 * second_us;
constexpr time_us expiry_mark_ttl_us = 3 * 86'400 * second_us; // a weekend
// The messages that one step tests against the filters of a queue's groups.
constexpr int64_t expiry_filter_bytes_max = 4 << 20;

std::string expiry_mark_key(const queue_record& queue,
                            const std::string& group) {
  return std::to_string(queue.id) + "/" + group;
}

/// Whether the filter accepts a message in [from, to). As in a backlog count, a
/// message matches if it cannot be evaluated or is beyond the budget.
bool may_accept_any(const group_filter& filter, const block_reader& blocks,
                    const filter_scope& scope, offset_t from, offset_t to,
                    int64_t& budget_bytes) {
  if (!filter.filters() || budget_bytes <= 0)
    return true;
  bool found = false;
  for_each_message(blocks, from, to, [&](const block_message& stored) {
    const auto message = stored.view();
    const auto accepted = filter.accepts(*stored.block, message, scope);
    found = budget_bytes <= 0 || !accepted || *accepted;
    budget_bytes -=
      static_cast<int64_t>(message.payload.size() + message.headers.size() +
                           message.transaction_id.size());
    return !found;
  });
  return found;
}

bool deletes_unconsumed(const persistence::store& store,
                        const queue_record& queue, const trim_partition& trim,
                        const std::string& group,
                        const std::optional<group_record>& subscription,
                        time_us now, int64_t& budget_bytes) {
  // A group with conflation needs only the newest message.
  if (subscription && subscription->conflation && trim.upto < trim.next)
    return false;
  const auto cursor = read_row<cursor_record>(
    store, key::cursor(trim.queue, group, trim.partition));
  // A worker has the messages of a live lease, and can still ack them.
  if (cursor && trim.upto <= (has_live_lease(*cursor, now) ? cursor->batch_end
                                                           : cursor->cursor))
    return false;
  const stored_blocks blocks{store, trim.queue, trim.partition};
  const auto row = blocks.row();
  if (!row || trim.upto <= row->first_deliverable())
    return false;
  const auto consumed = consumed_offset(subscription, cursor, *row, blocks);
  if (trim.upto <= consumed)
    return false;
  // Only a pop moves the cursor past the messages that the filter excludes.
  return !subscription ||
         may_accept_any(
           group_filter{*subscription, store.payload_key}, blocks,
           {queue.name, row->name, cursor ? cursor->filter_floor : 0}, consumed,
           trim.upto, budget_bytes);
}

} // namespace

std::vector<put_kv> mark_expiries(const persistence::store& store,
                                  const queue_record& queue,
                                  std::span<const trim_partition> trims,
                                  time_us now) {
  if (retention_of(queue.options).max_age == 0)
    return {};
  // An ordered queue without groups may be a log, which needs no reader.
  auto readers = readers_of(store, queue);
  if (queue.options.unordered)
    readers = or_default_reader(std::move(readers));
  std::vector<put_kv> marks;
  auto budget_bytes = expiry_filter_bytes_max;
  for (const auto& reader : readers) {
    const auto& group = reader.first;
    const auto is_loss = [&](const trim_partition& trim) {
      return deletes_unconsumed(store, queue, trim, group, reader.second, now,
                                budget_bytes);
    };
    if (now - last_expiry(store, queue, group, now) < expiry_mark_renewal_us ||
        std::ranges::none_of(trims, is_loss))
      continue;
    kv_op mark;
    mark.kind = kv_op_kind::put;
    mark.ns = expiry_marks_namespace;
    mark.key = expiry_mark_key(queue, group);
    mark.value = slice::own("true");
    marks.push_back(
      events::to_effect(mark, queue.tenant, now, expiry_mark_ttl_us));
  }
  return marks;
}

time_us last_expiry(const persistence::store& store, const queue_record& queue,
                    const std::string& group, time_us now) {
  const auto mark = read_row<kv_row>(
    store, key::kv(events::storage_tenant(queue.tenant), expiry_marks_namespace,
                   expiry_mark_key(queue, group)));
  return mark && mark->expires_at > now ? mark->expires_at - expiry_mark_ttl_us
                                        : 0;
}

} // namespace queen::actors
