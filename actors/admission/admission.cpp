#include "actors/admission/admission.hpp"

#include <algorithm>

namespace queen::actors {

using state = admission::call::state;

uint32_t patience_ms(const domain::command& what) {
  if (auto pop = std::get_if<domain::pop>(&what))
    return pop->wait ? pop->timeout_ms : 0;
  if (auto fetch = std::get_if<domain::fetch>(&what))
    return fetch->max_wait_ms;
  if (auto watch = std::get_if<domain::watch_keys>(&what))
    return watch->timeout_ms;
  return 0;
}

admission::admission(admission_limits limits, world& out,
                     std::shared_ptr<request_room> room)
  : limits_(limits), out_(out),
    room_(room ? std::move(room)
               : std::make_shared<request_room>(limits.bytes_max)) {}

uint64_t admission::ask(std::unique_ptr<call> what) {
  auto id = ++last_id_;
  auto& asked = *what;
  auto patience = patience_ms(*asked.what);
  asked.may_wait = patience > 0;
  if (asked.may_wait && draining_) {
    out_.refuse(asked, {errc::shutting_down, "this node is shutting down"});
    return id;
  }
  // Who came slowly has had its room for a while and passes the others.
  bool enters = asked.bytes == 0 || held_.empty() || asked.room.bytes() > 0;
  enters = enters && finds_room(asked);
  asked.over_at = now_us_ + (enters ? time_for(asked) : limits_.hold_us);
  next_end_us_ = std::min(next_end_us_, asked.over_at);
  waiting_ += asked.may_wait;
  calls_.emplace(id, std::move(what));
  if (enters) {
    let_in(id, asked);
  } else {
    held_.insert(id);
    ++held_so_far_;
  }
  return id;
}

int64_t admission::time_for(const call& what) const {
  return (what.answer_us != 0 ? what.answer_us : limits_.answer_us) +
         patience_ms(*what.what) * 1000ll;
}

// A call without a body keeps nothing in memory, but for its answer.
bool admission::finds_room(call& what) {
  return what.bytes == 0 ? !room_->answers_wait()
                         : request_room::enter(room_, what.room, what.bytes);
}

void admission::let_in(uint64_t id, call& what) {
  what.at = state::asked;
  out_.hand_over(id, what);
}

void admission::let_in_held() {
  while (!held_.empty()) {
    auto id = *held_.begin();
    auto& next = *calls_.at(id);
    if (!finds_room(next))
      return;
    held_.erase(held_.begin());
    next.over_at = now_us_ + time_for(next);
    let_in(id, next);
  }
}

std::unique_ptr<admission::call> admission::take(calls::iterator at) {
  auto out = std::move(at->second);
  calls_.erase(at);
  waiting_ -= out->may_wait;
  out->room.release();
  return out;
}

std::unique_ptr<admission::call> admission::answered(uint64_t id) {
  auto at = calls_.find(id);
  if (at == calls_.end())
    return nullptr;
  auto out = take(at);
  let_in_held();
  return out;
}

const admission::call* admission::awaited(uint64_t id) const {
  auto at = calls_.find(id);
  return at != calls_.end() && at->second->at == state::asked ? at->second.get()
                                                              : nullptr;
}

void admission::leave(calls::iterator at, const error* why) {
  auto& it = *at->second;
  if (it.at == state::left)
    return;
  if (it.at == state::held) {
    held_.erase(at->first);
    auto done = take(at); // the engine never heard of it
    if (why)
      out_.refuse(*done, *why);
    return;
  }
  it.at = state::left;
  forget(it);
  if (why)
    out_.refuse(it, *why);
}

void admission::gone(uint64_t id) {
  if (auto at = calls_.find(id); at != calls_.end())
    leave(at, nullptr);
  let_in_held(); // who went may have stood in front of others
}

void admission::unseen(std::shared_ptr<const domain::command> what,
                       uint32_t group) {
  call over;
  over.what = std::move(what);
  over.group = group;
  forget(over);
}

// The end of it is a call of its own, which nobody waits for.
void admission::forget(const call& what) {
  auto done = ++last_id_;
  auto end = std::make_unique<call>();
  end->at = state::left;
  calls_.emplace(done, std::move(end));
  out_.forget(what, done);
}

void admission::tick(int64_t now_us) {
  now_us_ = now_us;
  let_in_held();
  if (now_us < next_end_us_)
    return;
  next_end_us_ = INT64_MAX;
  std::vector<uint64_t> over;
  for (auto& [id, it] : calls_)
    if (it->at == state::left)
      continue;
    else if (it->over_at <= now_us)
      over.push_back(id);
    else
      next_end_us_ = std::min(next_end_us_, it->over_at);
  std::sort(over.begin(), over.end());
  for (auto id : over) {
    auto at = calls_.find(id);
    auto& it = *at->second;
    error why{errc::overloaded, "too many bytes are in flight already"};
    if (it.at == state::asked && out_.led(it.group))
      why = {errc::timeout, "the outcome was not known before "
                            "QUEEN_STMT_TIMEOUT_MS"};
    else if (it.at == state::asked)
      why = {errc::no_leader, "the tenant's raft group has no leader"};
    leave(at, &why);
  }
  let_in_held();
}

void admission::drain() {
  draining_ = true;
  std::vector<uint64_t> waiting;
  for (auto& [id, it] : calls_)
    if (it->may_wait)
      waiting.push_back(id);
  std::sort(waiting.begin(), waiting.end());
  error why{errc::shutting_down, "this node is shutting down"};
  for (auto id : waiting)
    leave(calls_.find(id), &why);
}

} // namespace queen::actors
