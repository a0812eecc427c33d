#include "actors/replication/raft/status_publisher.hpp"

namespace queen::actors {

bool status_publisher::publish_leader(bool leads) {
  status_.term.store(core_.term(), std::memory_order_release);
  status_.commit.store(core_.log().commit_index(), std::memory_order_release);
  status_.quorum.store(core_.has_quorum(), std::memory_order_release);
  const known_leader current{core_.leader(), core_.term()};
  if (leads == leads_ && current.id == leader_.id)
    return false;
  // A leader steps down for its own removal only once that is committed.
  const bool is_voter = core_.log().config().is_voter(wiring_.self) ||
                        core_.log().changes_members();
  if (wiring_.links && current.id != leader_.id)
    wiring_.notice(
      report_leader(wiring_.group, wiring_.self, is_voter, leader_, current));
  leader_ = current;
  leads_ = leads;
  status_.leader.store(current.id);
  return true;
}

void status_publisher::publish_progress() {
  status_.leader_commit.store(core_.log().leader_commit(),
                              std::memory_order_release);
  if (status_.caught_up.load(std::memory_order_relaxed) ||
      core_.recovery().is_recovering() || !core_.has_quorum())
    return;
  // A new leader's commit index is complete only with an entry of its own term.
  const auto& log = core_.log();
  if (log.term_at(log.commit_index()) == core_.term() &&
      status_.applied.load(std::memory_order_relaxed) >= log.leader_commit())
    status_.caught_up = true;
}

void status_publisher::on_leader_append(domain::time_us clock) {
  commit_sent_at_us_ =
    clock != 0 ? clock - status_.clock_ahead.load() : wiring_.env->broker_us();
}

void status_publisher::publish_commit_time() {
  wiring_.counters->commit_sent_at_us.store(commit_sent_at_us_,
                                            std::memory_order_release);
}

void status_publisher::publish_applied(raft::index_t index) {
  if (index > status_.applied.load(std::memory_order_relaxed))
    status_.write_stalls.on_progress(
      wiring_.env->steady_us(), leads_ && index < core_.log().last_index());
  status_.applied.store(index, std::memory_order_release);
  // An idle standalone node may not run its core again for a long time.
  publish_progress();
}

void status_publisher::publish_members(const raft::members& members) {
  status_.has_peers.store(members.size() > 1);
  status_.clock.set_voters(raft::voters_of(members));
}

void status_publisher::publish_quorum_time(bool needs_quorum) {
  const auto silent_us =
    static_cast<int64_t>(core_.quorum_silent_ticks()) * wiring_.tick_us;
  wiring_.counters->quorum_at_us =
    needs_quorum ? wiring_.env->steady_us() - silent_us : raft_counters::always;
}

void status_publisher::log_waiting() const {
  if (const auto missing = core_.recovery().unheard(); !missing.empty())
    wiring_.notice(report_waiting_for_voters(wiring_.group, missing));
  else if (const auto& block = core_.recovery().blocked())
    wiring_.warn(report_recovery_block(wiring_.group, *block));
}

} // namespace queen::actors
