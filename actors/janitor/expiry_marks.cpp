#include "actors/janitor/expiry_marks.hpp"

#include "actors/consumer_group/readers.hpp"
#include "actors/domain/former_groups.hpp"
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
constexpr time_us expiry_mark_ttl_us = second_us * 86'400 * 3; // a weekend
// The messages that one step tests against the filters of a queue's groups.
constexpr int64_t expiry_filter_bytes_max = 4 << 20;

std::string expiry_mark_key(const queue_record& queue,
                            const std::string& group) {
  return std::to_string(queue.id) + "/" + group;
}

enum class acceptance : uint8_t { none, some, unknown };

/// Whether the group receives a message in [from, to). The result is unknown if
/// a message cannot be evaluated or is beyond the budget.
acceptance acceptance_of(const group_filter& filter, const block_reader& blocks,
                         const filter_scope& scope, offset_t from, offset_t to,
                         bool counts_copies, int64_t& budget_bytes) {
  if (budget_bytes <= 0)
    return acceptance::unknown;
  auto out = acceptance::none;
  for_each_message(blocks, from, to, [&](const block_message& stored) {
    const auto message = stored.view();
    const auto accepted = filter.accepts(*stored.block, message, scope);
    if (budget_bytes <= 0 || !accepted)
      out = acceptance::unknown;
    else if (*accepted && (counts_copies || message.replay_of.empty()))
      out = acceptance::some;
    budget_bytes -=
      static_cast<int64_t>(message.payload.size() + message.headers.size() +
                           message.transaction_id.size());
    return out == acceptance::none;
  });
  return out;
}

/// A leased message counts as unconsumed: if its attempt fails, it is neither
/// redelivered nor dead-lettered.
bool deletes_unconsumed(const persistence::store& store,
                        const queue_record& queue, const trim_partition& trim,
                        const std::string& group,
                        const std::optional<group_record>& subscription,
                        int64_t& budget_bytes) {
  const auto cursor = read_row<cursor_record>(
    store, key::cursor(trim.queue, group, trim.partition));
  if (cursor && trim.upto <= cursor->cursor)
    return false;
  const stored_blocks blocks{store, trim.queue, trim.partition};
  const auto row = blocks.row();
  if (!row || trim.upto <= row->first_deliverable())
    return false;
  const auto consumed = consumed_offset(subscription, cursor, *row, blocks);
  if (trim.upto <= consumed)
    return false;
  // Only a pop moves the cursor past the messages that the group skips.
  const auto filter = subscription
                        ? group_filter{*subscription, store.payload_key}
                        : group_filter{group};
  const filter_scope scope{queue.name, row->name,
                           cursor ? cursor->filter_floor : 0};
  const auto accepted_in = [&](offset_t from, offset_t to, bool counts_copies) {
    return acceptance_of(filter, blocks, scope, from, to, counts_copies,
                         budget_bytes);
  };
  // A group with conflation needs only the newest message that it accepts.
  // A replayed copy may be older than what precedes it.
  if (subscription && subscription->conflation && trim.upto < trim.next &&
      accepted_in(trim.upto, trim.next, false) == acceptance::some)
    return false;
  return accepted_in(consumed, trim.upto, true) != acceptance::none;
}

} // namespace

std::vector<put_kv> mark_expiries(const persistence::store& store,
                                  const queue_record& queue,
                                  std::span<const trim_partition> trims,
                                  time_us now) {
  const auto former = former_groups::list(store, queue, now);
  const bool has_max_age = retention_of(queue.options).max_age != 0;
  if (!has_max_age && former.empty())
    return {};
  // The default group leaves no row until it has received a message.
  auto readers = or_default_reader(readers_of(store, queue));
  queue_readers absent;
  for (const auto& group : former)
    if (!readers.contains(group))
      absent.try_emplace(group);
  if (!has_max_age)
    readers.clear(); // retention has waited for them
  readers.merge(absent);
  std::vector<put_kv> marks;
  auto budget_bytes = expiry_filter_bytes_max;
  for (const auto& reader : readers) {
    const auto& group = reader.first;
    const auto is_loss = [&](const trim_partition& trim) {
      return deletes_unconsumed(store, queue, trim, group, reader.second,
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
