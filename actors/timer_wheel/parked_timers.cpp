#include "actors/timer_wheel/parked_timers.hpp"

#include "actors/domain/stored_rows.hpp"

namespace queen::actors {

using namespace domain;

namespace {

void include_timer(std::string& from, const timer_ref& timer, time_us due) {
  std::string position =
    key::timer_due(due, timer.tenant, timer.queue, timer.timer_key);
  if (from.empty() || position < from)
    from = std::move(position);
}

} // namespace

std::optional<queue_record>
parked_timers::stored_queue(const queue_name& name) const {
  return read_row<queue_record>(store_, key::queue(name.first, name.second));
}

bool parked_timers::is_full(const queue_name& name) const {
  const auto queue = stored_queue(name);
  if (!queue || queue->options.max_stored_bytes == 0)
    return false;
  const auto accounts =
    read_row<queue_accounts>(store_, key::accounts(queue->id));
  return accounts && accounts->knows_bytes() &&
         accounts->stored_bytes >= queue->options.max_stored_bytes;
}

void parked_timers::park(const timer_ref& timer, time_us due) {
  const queue_name name{timer.tenant, timer.queue};
  include_timer(queues_[name].from, timer, due);
  to_check_.insert(name); // it may have room again already
}

bool parked_timers::defer(const timer_ref& timer, time_us due) {
  const auto found = queues_.find({timer.tenant, timer.queue});
  if (found == queues_.end() || is_full(found->first))
    return false;
  park(timer, due);
  include_timer(found->second.untried_from, timer, due);
  return true;
}

void parked_timers::on_space_changed() {
  for (const auto& [name, queue] : queues_)
    to_check_.insert(name);
}

// Concurrent fires commit in any order, so a round has one rejected timer per
// partition. Deferred ones are exempt, or a busy partition would never catch
// up.
void parked_timers::read_round(const queue_name& name, parked_queue& queue,
                               time_us now, size_t count,
                               std::vector<timer_ref>& out) const {
  auto& from = is_full(name) ? queue.untried_from : queue.from;
  const auto record = stored_queue(name);
  const bool ordered =
    record && !record->options.unordered &&
    (queue.untried_from.empty() || from < queue.untried_from);
  std::set<std::string> partitions;
  if (from.empty())
    return;
  const auto rows =
    store_.scan(key::timers_due(), key::timers_due_from(now + 1));
  for (rows->seek(from); rows->valid() && out.size() < count; rows->next()) {
    time_us due = 0;
    timer_ref timer;
    require_key(key::parse_timer_due(rows->key(), due, timer.tenant,
                                     timer.queue, timer.timer_key));
    if (timer.tenant != name.first || timer.queue != name.second)
      continue;
    const auto stored = read_timer(store_, timer);
    if (stored && stored->deliver_at != due) // see deleted_timers.hpp
      continue;
    if (ordered && stored && !partitions.insert(stored->partition).second)
      break;
    out.push_back(std::move(timer));
  }
  from = rows->valid() ? rows->key() : std::string_view{};
}

// Queues take turns, so that one with millions of timers delays no other.
parked_timers::queue_name parked_timers::take_next_queue() {
  auto next = to_check_.upper_bound(last_checked_);
  if (next == to_check_.end())
    next = to_check_.begin();
  last_checked_ = std::move(to_check_.extract(next).value());
  return last_checked_;
}

std::vector<timer_ref> parked_timers::release(time_us now, size_t count) {
  std::vector<timer_ref> out;
  while (out.size() < count && !to_check_.empty()) {
    const auto name = take_next_queue();
    auto& queue = queues_.at(name);
    if (queue.in_flight != 0)
      continue;
    const auto before = out.size();
    read_round(name, queue, now, count, out);
    queue.in_flight = out.size() - before;
    if (queue.in_flight == 0 && queue.from.empty())
      queues_.erase(name);
  }
  return out;
}

void parked_timers::on_fired(const timer_ref& timer) {
  const queue_name name{timer.tenant, timer.queue};
  if (--queues_.at(name).in_flight == 0)
    to_check_.insert(name);
}

} // namespace queen::actors
