#include "actors/runtime/cluster_clock.hpp"

#include "actors/runtime/peer_clocks.hpp"
#include "actors/runtime/slew.hpp"

#include <cstdlib>

namespace queen::actors {

namespace {

// A pause between two adjustments must not become a jump.
constexpr int64_t slew_interval_max_us = 1'000'000;
// A shrinking lag is recorded again once it has dropped by this much.
constexpr int64_t lag_record_step_us = 1'000'000;
// Deadlines that were set before a lag arose have no padding for it, so slewing
// waits until the short ones have passed.
constexpr int64_t slew_delay_us = 60'000'000;
// Messages that waited through a pause of this process arrive within this time.
constexpr int64_t burst_max_us = 250'000;

int64_t offset_from(const time_bounds& wall, domain::time_us time) {
  return wall.latest_us
           ? time - std::clamp(time, wall.earliest_us, *wall.latest_us)
           : 0;
}

// Whether short deadlines that were set during `earlier_lag_us` would end early
// if the clock made up `lag_us`. A lag within the tolerance adds no padding.
bool outgrows_padding(int64_t earlier_lag_us, int64_t lag_us) {
  constexpr auto tolerance_us = cluster_clock::tolerance_us;
  const auto padding_us = earlier_lag_us > tolerance_us ? earlier_lag_us : 0;
  return padding_us < slew_delay_us / slew_forward_divisor &&
         lag_us > padding_us + tolerance_us;
}

} // namespace

void cluster_clock::attach(std::shared_ptr<const peer_clocks> peers,
                           uint32_t group, bool ignore_lag) {
  std::lock_guard lock{mutex_};
  peers_ = std::move(peers);
  group_ = group;
  ignore_lag_ = ignore_lag;
}

void cluster_clock::set_voters(std::set<raft::node_id> voters) {
  std::lock_guard lock{mutex_};
  voters_ = std::move(voters);
}

domain::time_us cluster_clock::now(environment& env) const {
  // In this order: a reader that misses the guard has read the steady clock
  // before the guard was set, a whole adjustment before the first step back.
  const auto steady_us = env.broker_us();
  const auto time = steady_us + ahead_us_.load();
  if (!guarded_.load())
    return time;
  auto highest = high_water_.load();
  while (highest < time && !high_water_.compare_exchange_weak(highest, time)) {
  }
  return std::max(highest, time);
}

int64_t cluster_clock::reported_ahead_us() const {
  std::lock_guard lock{mutex_};
  return source_ == source::leader ? ahead_us_.load() : 0;
}

// The clock in a message is a lower bound, because the message may have been
// delayed.
void cluster_clock::on_leader_clock(environment& env, raft::node_id leader,
                                    raft::term_t term, domain::time_us clock) {
  const auto steady_us = env.broker_us();
  auto ahead_us = clock - steady_us;
  std::lock_guard lock{mutex_};
  if (!first_heard_us_)
    first_heard_us_ = steady_us;
  confirmed_ = confirmed_ || steady_us - *first_heard_us_ > burst_max_us ||
               clock > env.wall_us() - tolerance_us;
  if (term != leader_term_)
    leader_clock_ = 0;
  if (auto reported =
        peers_ ? peers_->cluster_ahead(leader, group_, clock) : std::nullopt) {
    ahead_us = std::max(ahead_us, *reported);
  } else if (leader_clock_ != 0) {
    // Between two messages, the leader's clock cannot have fallen back by more
    // than slewing allows.
    const auto elapsed_us = std::max<int64_t>(clock - leader_clock_, 0);
    ahead_us = std::max(ahead_us, ahead_us_.load() -
                                    elapsed_us / (slew_backward_divisor - 2));
  }
  ahead_us_ = ahead_us;
  source_ = source::leader;
  leader_term_ = term;
  leader_clock_ = std::max(leader_clock_, clock);
  leads_ = false;
}

void cluster_clock::on_peer_clock(environment& env, domain::time_us clock) {
  std::lock_guard lock{mutex_};
  if (source_ == source::leader)
    return;
  const auto ahead_us = clock - env.broker_us();
  if (source_ == source::none || ahead_us > ahead_us_.load())
    ahead_us_ = ahead_us;
  source_ = source::peer;
}

time_bounds cluster_clock::bounds(environment& env, int64_t steady_us) const {
  const auto wall_us = env.wall_us();
  return peers_ ? peers_->bounds(voters_, steady_us, wall_us)
                : time_bounds{wall_us, wall_us};
}

void cluster_clock::start(environment& env, domain::time_us last_stamp,
                          int64_t recorded_lag_us) {
  std::lock_guard lock{mutex_};
  const auto steady_us = env.broker_us();
  const auto wall = bounds(env, env.steady_us());
  // Existing deadlines were set by a lagging clock, so skipping the lag would
  // expire them early. A single voter uses its wall clock.
  const auto lag_us = ignore_lag_ || voters_.size() <= 1 ? 0 : recorded_lag_us;
  auto time = steady_us + ahead_us_.load();
  if (source_ == source::none)
    time = wall.earliest_us - lag_us;
  else if (source_ == source::peer && wall.latest_us)
    // That peer may have been cut off since before the clock fell behind.
    time = std::min(time, *wall.latest_us - lag_us);
  // A peer's message, or the first ones of a leader, may have waited through a
  // pause of this process.
  const bool may_be_stale =
    source_ == source::peer ||
    (source_ == source::leader && !confirmed_ && wall.latest_us);
  if (may_be_stale && !env.manual())
    time = std::max(time, wall.earliest_us - lag_us - tolerance_us);
  time = std::max(time, last_stamp);
  if (source_ == source::leader && guarded_)
    time = std::max(time, std::min(high_water_.load(), time + tolerance_us));
  ahead_us_ = time - steady_us;
  guarded_ = false;
  high_water_ = 0;
  source_ = source::leader;
  confirmed_ = true;
  leader_term_ = 0;
  leads_ = true;
  slewing_ = false;
  offset_us_ = env.manual() ? 0 : offset_from(wall, time);
  adjusted_at_us_ = steady_us;
  wait_if_outgrown(-offset_us_, steady_us);
  recorded_lag_us_ = recorded_lag_us;
  lag_us_ = 0;
  if (!env.manual())
    measure_lag(wall, time);
}

void cluster_clock::stop() {
  std::lock_guard lock{mutex_};
  leads_ = false;
  record_due_ = false;
}

void cluster_clock::adjust(environment& env) {
  std::lock_guard lock{mutex_};
  if (source_ == source::none || env.manual())
    return;
  const auto steady_us = env.steady_us();
  const auto wall = bounds(env, steady_us);
  const auto offset_us = offset_from(wall, steady_us + ahead_us_.load());
  if ((offset_us_.exchange(offset_us) < 0) != (offset_us < 0))
    slewing_ = false;
  wait_if_outgrown(-offset_us, steady_us);
  const auto elapsed_us =
    std::clamp<int64_t>(steady_us - std::max(adjusted_at_us_, slew_from_us_), 0,
                        slew_interval_max_us);
  adjusted_at_us_ = steady_us;
  if (!leads_)
    return;
  slew(offset_us, elapsed_us);
  measure_lag(wall, steady_us + ahead_us_.load());
}

void cluster_clock::wait_if_outgrown(int64_t lag_us, int64_t steady_us) {
  const bool outgrown = outgrows_padding(lowest_lag_us_, lag_us);
  if (outgrown)
    slew_from_us_ = steady_us + slew_delay_us;
  lowest_lag_us_ = outgrown ? lag_us : std::min(lowest_lag_us_, lag_us);
}

void cluster_clock::slew(int64_t offset_us, int64_t elapsed_us) {
  if (!slewing_ && std::abs(offset_us) <= tolerance_us)
    return;
  if (offset_us > 0 && !guarded_.exchange(true))
    return; // see now()
  const auto step_us =
    std::clamp(-offset_us, -elapsed_us / slew_backward_divisor,
               elapsed_us / slew_forward_divisor);
  ahead_us_ += step_us;
  slewing_ = step_us != -offset_us;
}

void cluster_clock::measure_lag(const time_bounds& wall, domain::time_us now) {
  if (!wall.latest_us) {
    lag_us_ = recorded_lag_us_;
    record_due_ = false;
    return;
  }
  const auto behind_us = *wall.latest_us - now;
  // The threshold is lower on the way down, so that noise writes no entries.
  // Slewing makes up the whole lag, so deadlines need padding until it ends.
  const auto threshold_us = lag_us_ != 0 ? tolerance_us / 2 : tolerance_us;
  const auto lag_us = behind_us > (slewing_ ? 0 : threshold_us) ? behind_us : 0;
  lag_us_ = lag_us;
  record_due_ =
    voters_.size() > 1 && (lag_us > recorded_lag_us_ + tolerance_us ||
                           lag_us < recorded_lag_us_ - lag_record_step_us ||
                           (lag_us == 0 && recorded_lag_us_ != 0));
}

std::optional<int64_t> cluster_clock::lag_to_record() const {
  return record_due_.load() ? std::optional{lag_us_.load()} : std::nullopt;
}

void cluster_clock::recorded(int64_t lag_us) {
  std::lock_guard lock{mutex_};
  recorded_lag_us_ = lag_us;
  record_due_ = false;
}

} // namespace queen::actors
