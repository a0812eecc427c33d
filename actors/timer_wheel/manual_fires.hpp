// Adds the messages of timers that a client fires by hand to its transaction.
// The extra run of a recurring timer has the time of the call in its
// transactionId. Two runs with one time would be duplicates, so the time is
// moved on by a microsecond where it is taken. Used by one actor at a time.

#pragma once

#include "actors/timer_wheel/timer_wheel_state.hpp"

namespace queen::actors {

class manual_fires {
public:
  /// The call with those messages; null: it fires no timer by hand.
  std::shared_ptr<const domain::transaction>
  with_messages(const domain::transaction& call, const persistence::store& from,
                domain::time_us now);

private:
  domain::time_us extra_run_time(const timer_ref& timer,
                                 const domain::timer_runs& runs,
                                 domain::time_us now);

  // Only times that the clock has not passed yet.
  std::map<timer_ref, domain::time_us> last_run_;
  domain::time_us pruned_at_ = 0;
};

} // namespace queen::actors
