#include "actors/janitor/expiry_marks.hpp"

#include "actors/consumer_group/readers.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/janitor/janitor_state.hpp"
#include "actors/protocol/events.hpp"

#include <algorithm>

namespace queen::actors {

using namespace domain;

namespace {

constexpr time_us expiry_mark_renewal_us = 60 * second_us;
constexpr time_us expiry_mark_ttl_us = 3 * 86'400 * second_us; // a weekend

std::string expiry_mark_key(const queue_record& queue,
                            const std::string& group) {
  return std::to_string(queue.id) + "/" + group;
}

bool deletes_unconsumed(const persistence::store& store,
                        const trim_partition& trim, const std::string& group,
                        const std::optional<group_record>& subscription,
                        time_us now) {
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
  return row && trim.upto > row->first_deliverable() &&
         trim.upto > consumed_offset(subscription, cursor, *row, blocks);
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
  for (const auto& reader : readers) {
    const auto& group = reader.first;
    const auto is_loss = [&](const trim_partition& trim) {
      return deletes_unconsumed(store, trim, group, reader.second, now);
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
