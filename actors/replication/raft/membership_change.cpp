#include "actors/replication/raft/membership_change.hpp"

#include "actors/replication/raft/group_report.hpp"

#include <fmt/format.h>

namespace queen::actors {

namespace {

// How long a step waits for the members that it needs: eight election timeouts.
constexpr int64_t step_wait_ticks = 80;

} // namespace

bool membership_change::begin(membership_request request) {
  if (request_ && request.command->kind == domain::members_change::none) {
    request.client(
      report_members(wiring_.group, wiring_.self, core_, members()));
    return false;
  }
  if (request_) {
    request.client(error{errc::change_in_progress,
                         "another change of the members is under way"});
    return false;
  }
  request_ = std::move(request);
  proposed_at_ = 0;
  demoted_ = 0;
  committed_at_begin_ = core_.log().commit_index();
  responded_.clear();
  wait_ends_us_.reset();
  warn_of_overridden_address(*request_->command);
  return true;
}

void membership_change::on_response(raft::node_id member) {
  if (request_)
    responded_.insert(member);
}

void membership_change::advance(raft::index_t delivered) {
  if (!request_ || proposed_at_ > delivered)
    return;
  auto facts = current_facts();
  if (awaits_demoted_voter(facts))
    return;
  auto step = next_members(*request_->command, facts);
  if (step && *step && raft::voters_of(**step) != raft::voters_of(facts.now)) {
    // A member that stopped just before the request still counts as heard.
    // Within an election timeout it responds, or the check above fails.
    for (auto& [id, follower] : facts.followers)
      follower.heard = follower.heard && responded_.contains(id);
    // Likewise, a member that is close behind may never catch up.
    facts.required_index = committed_at_begin_;
    step = next_members(*request_->command, facts);
    if (!step && may_wait())
      return;
  }
  wait_ends_us_.reset();
  if (step && *step) {
    auto index = core_.propose_members(std::move(**step));
    if (index) {
      proposed_at_ = *index;
      for (const auto& [id, member] : core_.members())
        if (!member.voter && must_store_demotion(id, facts))
          demoted_ = id;
      return;
    }
    step = index.reason();
  }
  auto finished = std::move(*request_);
  request_.reset();
  if (step)
    finished.client(
      report_members(wiring_.group, wiring_.self, core_, members()));
  else
    finished.client(step.reason());
}

// A voter that is down or cannot write must still be removable.
bool membership_change::awaits_demoted_voter(const members_facts& facts) {
  const auto found = facts.followers.find(demoted_);
  if (found == facts.followers.end())
    return false;
  if (const auto& demoted = found->second; demoted.match < proposed_at_) {
    if (demoted.heard && !facts.stalled.contains(demoted_) && may_wait())
      return true;
    wiring_.warn(fmt::format(
      "group {}: node {} has not stored that it no longer votes. If you remove "
      "it, empty its data directory, or a recovery could use its outdated log",
      wiring_.group, demoted_));
  }
  demoted_ = 0;
  wait_ends_us_.reset();
  return false;
}

bool membership_change::may_wait() {
  const auto now_us = wiring_.env->steady_us();
  if (!wait_ends_us_)
    wait_ends_us_ = now_us + step_wait_ticks * wiring_.tick_us;
  return now_us < *wait_ends_us_;
}

raft::members membership_change::members() const {
  return with_addresses(core_.members(), wiring_.addresses);
}

// This is no error, because the setting may name a proxy.
void membership_change::warn_of_overridden_address(
  const domain::change_members& command) const {
  if (command.kind != domain::members_change::add_learner || wiring_.group != 0)
    return;
  for (const auto id : command.ids)
    if (const auto listed = wiring_.addresses.find(id);
        listed != wiring_.addresses.end() && !listed->second.raft.empty() &&
        listed->second.raft != command.raft)
      wiring_.warn(fmt::format(
        "QUEEN_RAFT_PEERS lists node {} at {}, which overrides the requested "
        "address {}; correct that setting, or add the node under a new id",
        id, listed->second.raft, command.raft));
}

std::set<raft::node_id> membership_change::followers_with(fitness state) const {
  std::set<raft::node_id> out;
  if (!wiring_.member_fitness)
    return out;
  const auto followers = core_.followers();
  for (const auto& [id, report] : wiring_.member_fitness->all())
    if (report.state == state && followers.contains(id))
      out.insert(id);
  return out;
}

members_facts membership_change::current_facts() const {
  members_facts facts{wiring_.self, members(), core_.followers(),
                      core_.log().last_index(), core_.members()};
  for (const auto& [id, member] : facts.now)
    if (auto supported = wiring_.supports(id, wiring_.status->level.load());
        !supported && supported.reason().code == errc::cluster_version)
      facts.older.insert(id);
  facts.stalled = followers_with(fitness::disk_stalled);
  return facts;
}

} // namespace queen::actors
