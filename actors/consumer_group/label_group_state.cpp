#include "actors/consumer_group/label_group_state.hpp"

namespace queen::actors {

using domain::queue_id;
using domain::time_us;

// -- queues -------------------------------------------------------------------

void label_group_state::set(hints::iterator which, status is, time_us since) {
  auto& [id, hint] = *which;
  unknown_.erase(id);
  ready_.erase({hint.turn, hint.since, id});
  asked_ -= hint.is == status::asked ? 1 : 0;
  hint = {is, since, hint.is == status::ready ? hint.turn : turns_};
  if (is == status::unknown)
    unknown_.insert(id);
  if (is == status::ready)
    ready_.insert({hint.turn, since, id});
  asked_ += is == status::asked ? 1 : 0;
}

void label_group_state::add(queue_id queue) {
  auto [i, fresh] = queues_.try_emplace(queue);
  if (fresh)
    set(i, status::unknown);
}

void label_group_state::remove(queue_id queue) {
  auto i = queues_.find(queue);
  if (i == queues_.end())
    return;
  set(i, status::quiet);
  queues_.erase(i);
}

void label_group_state::news(const queue_news& of) {
  auto i = queues_.find(of.queue);
  if (i == queues_.end())
    return;
  switch (of.is) {
  case queue_news::nothing:
    return set(i, status::quiet);
  case queue_news::ready:
    return set(i, status::ready, of.since);
  case queue_news::unknown:
    return set(i, status::unknown);
  }
}

// -- pops ---------------------------------------------------------------------

void label_group_state::open(ticket_id ticket, bool waits, time_us deadline) {
  pops_[ticket] = {waits, deadline};
  came_back(ticket);
}

void label_group_state::came_back(ticket_id ticket) {
  auto i = pops_.find(ticket);
  if (i == pops_.end())
    return;
  seeking_.insert(ticket);
  if (i->second.waits)
    deadlines_.insert({i->second.deadline, ticket});
  else
    hurried_.insert(ticket);
}

void label_group_state::close(ticket_id ticket) {
  auto i = pops_.find(ticket);
  if (i == pops_.end())
    return;
  seeking_.erase(ticket);
  hurried_.erase(ticket);
  deadlines_.erase({i->second.deadline, ticket});
  pops_.erase(i);
}

void label_group_state::end(ticket_id ticket, std::vector<label_action>& out) {
  close(ticket);
  out.push_back(answer_nothing{ticket});
}

std::vector<label_action> label_group_state::next(time_us now) {
  std::vector<label_action> out;
  while (!deadlines_.empty() && deadlines_.begin()->first <= now)
    end(deadlines_.begin()->second, out);
  while (!seeking_.empty() && !ready_.empty()) {
    auto ticket = *seeking_.begin();
    auto queue = std::get<2>(*ready_.begin());
    ++turns_;
    seeking_.erase(ticket);
    hurried_.erase(ticket);
    deadlines_.erase({pops_.at(ticket).deadline, ticket});
    set(queues_.find(queue), status::asked);
    out.push_back(try_queue{ticket, queue});
  }
  // Also while every pop is being served: a backlog in one queue must not keep
  // the others unknown.
  if (pops_.empty())
    return out;
  while (!unknown_.empty() && asked_ < asked_max_) {
    auto queue = *unknown_.begin();
    set(queues_.find(queue), status::asked);
    out.push_back(ask_for_news{queue});
  }
  bool all_quiet = listed_ && asked_ == 0;
  while (all_quiet && !hurried_.empty())
    end(*hurried_.begin(), out);
  return out;
}

time_us label_group_state::next_wakeup() const {
  return deadlines_.empty() ? 0 : deadlines_.begin()->first;
}

} // namespace queen::actors
