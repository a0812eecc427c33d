#include "actors/node/archive/archive_clock.hpp"

#include <algorithm>
#include <cstdlib>

namespace queen::actors {

domain::time_us archive_clock::now() const {
  auto& env = *wiring_.env;
  const auto ahead_us = wiring_.groups[0].status->clock_ahead.load();
  return env.manual() && ahead_us != 0 ? env.broker_us() + ahead_us
                                       : env.wall_us();
}

domain::time_us archive_clock::age_clock() const {
  const auto time = now();
  if (wiring_.env->manual())
    return time;
  const auto steady_us = wiring_.env->steady_us();
  auto ahead_us = age_clock_ahead_us_.load();
  while (
    ahead_us < time - steady_us &&
    !age_clock_ahead_us_.compare_exchange_weak(ahead_us, time - steady_us)) {
  }
  return steady_us + age_clock_ahead_us_.load();
}

void archive_clock::resume(const persistence::archive_progress& stored) {
  offsets_.assign(offsets_.size(), stored.clock);
}

int64_t archive_clock::commit_age_us(size_t group) const {
  const auto& status = *wiring_.groups[group].status;
  const auto& counters = *wiring_.groups[group].counters;
  if (status.leader != wiring_.self) {
    const auto sent_us = counters.commit_sent_at_us.load();
    return sent_us == raft_counters::never
             ? INT64_MAX
             : std::max<int64_t>(wiring_.env->broker_us() - sent_us, 0);
  }
  // A majority that has just responded does not vote for another leader.
  const auto heard_us = counters.quorum_at_us.load();
  const auto steady_us = wiring_.env->steady_us();
  return !status.has_peers || heard_us >= steady_us - wiring_.heartbeat_gap_us
           ? 0
           : steady_us - heard_us;
}

domain::time_us archive_clock::cluster_time(size_t group) const {
  const auto ahead_us = wiring_.groups[group].status->clock_ahead.load();
  return ahead_us == 0 ? now() : wiring_.env->broker_us() + ahead_us;
}

std::optional<domain::time_us>
archive_clock::commits_stale_since(size_t group) const {
  const auto steady_us = wiring_.env->steady_us();
  auto heard_us = steady_us;
  for (size_t other = 0; other < wiring_.groups.size(); ++other) {
    if (other == group)
      continue;
    const auto age_us = commit_age_us(other);
    if (!wiring_.groups[other].status->caught_up || age_us == INT64_MAX)
      return 0;
    heard_us = std::min({heard_us, steady_us - age_us,
                         wiring_.groups[other].counters->quorum_at_us.load()});
  }
  if (steady_us - heard_us <= wiring_.heartbeat_gap_us)
    return std::nullopt;
  return std::max<int64_t>(cluster_time(group) - (steady_us - heard_us), 0);
}

domain::time_us archive_clock::on_age_clock(size_t group,
                                            domain::time_us stamp) const {
  return std::max<int64_t>(age_clock() - (cluster_time(group) - stamp), 0);
}

persistence::clock_offsets archive_clock::clock_offset(uint32_t group) const {
  const auto offset_us = wiring_.groups[group].status->clock.offset_us();
  return {offset_us, offset_us};
}

void archive_clock::sample_offsets() {
  for (uint32_t group = 0; group < offsets_.size(); ++group)
    offsets_[group].include(clock_offset(group));
}

void archive_clock::record_in(persistence::archive_progress& progress) const {
  persistence::clock_offsets all;
  for (const auto& offsets : offsets_)
    all.include(offsets);
  if (std::max(std::abs(all.min_us - progress.clock.min_us),
               std::abs(all.max_us - progress.clock.max_us)) >
      cluster_clock::tolerance_us)
    progress.clock = all;
}

} // namespace queen::actors
