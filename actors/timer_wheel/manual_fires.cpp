#include "actors/timer_wheel/manual_fires.hpp"

#include <algorithm>

namespace queen::actors {

using namespace domain;

time_us manual_fires::extra_run_time(const timer_ref& timer,
                                     const timer_runs& runs, time_us now) {
  if (std::exchange(pruned_at_, now) != now)
    std::erase_if(last_run_, [now](auto& last) { return last.second < now; });
  auto [last, first] = last_run_.try_emplace(timer, now);
  auto& time = last->second;
  if (!first)
    ++time;
  if (is_regular_run(runs, time))
    ++time;
  return time;
}

std::shared_ptr<const transaction>
manual_fires::with_messages(const transaction& call,
                            const persistence::store& from, time_us now) {
  if (std::none_of(call.timers.begin(), call.timers.end(),
                   [](auto& op) { return op.by_hand; }))
    return nullptr;
  auto out = std::make_shared<transaction>(call);
  out->timers.clear();
  for (auto& op : call.timers) {
    timer_ref name{call.tenant, op.queue, op.timer_key};
    auto timer = op.by_hand ? read_timer(from, name) : std::nullopt;
    if (!timer)
      out->timers.push_back(op);
    else
      add_fire(*out, *timer, op,
               timer->runs ? extra_run_time(name, *timer->runs, now) : now);
  }
  return out;
}

} // namespace queen::actors
