#include "actors/query/next_event.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/group/events.hpp"
#include "actors/query/explanation.hpp"
#include "actors/query/positions.hpp"

namespace queen::actors::browse {

using namespace domain;
using persistence::store;

namespace {

std::string_view name_of(hold why) {
  switch (why) {
  case hold::leased:
    return "lease";
  case hold::retry_delay:
  case hold::delayed:
    return "delay";
  case hold::window:
    return "window";
  case hold::paused:
  case hold::filtered:
  case hold::ready:
  case hold::older:
    break;
  }
  return {};
}

/// Keeps the soonest event after now.
class soonest {
public:
  explicit soonest(time_us now) : now_(now) {}

  void consider(std::string_view kind, time_us at) {
    if (at > now_ && (!found_ || at < found_->at))
      found_ = next_event{kind, at};
  }
  std::optional<next_event> take() const { return found_; }

private:
  time_us now_;
  std::optional<next_event> found_;
};

/// What holds the messages of one partition back from a group that reads it.
void look_at_partition(const store& from, const queue_record& queue,
                       const std::string& group,
                       const std::optional<group_record>& subscription,
                       partition_id id, partition_row row, time_us now,
                       soonest& out) {
  stored_blocks blocks{from, queue.id, id};
  queries::group_position where;
  if (auto read =
        read_row<cursor_record>(from, key::cursor(queue.id, group, id)))
    where.cursor = *read;
  where.at = where.cursor   ? std::max(row.log_start, where.cursor->cursor)
             : subscription ? start_of(*subscription, row, blocks)
                            : row.log_start;
  where.row = std::move(row);
  if (auto held = queries::hold_of(queue, subscription, where, blocks, now,
                                   from.payload_key))
    out.consider(name_of(held->why), held->until);
}

void look_at_queue(const store& from, const queue_record& queue, time_us now,
                   soonest& out) {
  auto groups = groups_of(from, queue);
  // Nobody has read it yet: the first one will be held back as all are.
  if (groups.empty())
    groups.try_emplace(std::string{queue_mode_group});
  auto all = key::partitions_of(queue.id);
  auto rows = from.scan(all, key::prefix_end(all));
  for (rows->seek(all); rows->valid(); rows->next()) {
    queue_id of = 0;
    partition_id id = 0;
    auto row = stored_row<partition_row>(rows->value());
    if (!key::parse_partition(rows->key(), of, id))
      continue;
    for (auto& [group, subscription] : groups)
      look_at_partition(from, queue, group, subscription, id, row, now, out);
  }
}

} // namespace

std::optional<next_event> next_event_of(const store& from, time_us now) {
  soonest out{now};
  auto queues = key::all_queues();
  auto records = from.scan(queues, key::prefix_end(queues));
  for (records->seek(queues); records->valid(); records->next())
    look_at_queue(from, stored_row<queue_record>(records->value()), now, out);

  auto timers = key::timers_due();
  auto timer = from.scan(timers, key::prefix_end(timers));
  timer->seek(key::timers_due_from(now + 1));
  time_us at = 0;
  uuid tenant;
  std::string queue, name;
  if (timer->valid() &&
      key::parse_timer_due(timer->key(), at, tenant, queue, name))
    out.consider("timer", at);

  // Other rows end as well, and nobody sees it.
  auto endings = key::all_endings();
  auto ending = from.scan(endings, key::prefix_end(endings));
  std::string ns;
  for (ending->seek(key::ending(now + 1, "")); ending->valid(); ending->next())
    if (key::parse_ending(ending->key(), at, name) &&
        key::parse_kv(name, tenant, ns, queue) && !events::is_home(tenant)) {
      out.consider("key", at);
      break;
    }
  return out.take();
}

} // namespace queen::actors::browse
