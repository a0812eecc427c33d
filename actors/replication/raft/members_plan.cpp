#include "actors/replication/raft/members_plan.hpp"

#include "raft/quorum.hpp"

#include <algorithm>

namespace queen::actors {

using domain::members_change;

namespace {

using plan = std::optional<raft::members>;

bool is_near(const raft::follower_status& f, const members_facts& facts) {
  return f.match != 0 && f.match + promote_lag_max >= facts.last_index;
}

bool has_caught_up(const raft::follower_status& f, const members_facts& facts) {
  return is_near(f, facts) && f.match >= facts.required_index;
}

// `near`: who lacks much, or found nothing on its disk, answers and cannot vote
// yet. If it took that one to elect a leader, the group might never have one.
bool has_live_majority(const raft::members& all, const members_facts& facts,
                       bool near) {
  auto voters = raft::voters_of(all);
  auto live = std::count_if(voters.begin(), voters.end(), [&](auto id) {
    if (near && facts.stalled.contains(id))
      return false;
    auto f = facts.followers.find(id);
    return id == facts.self || (f != facts.followers.end() && f->second.heard &&
                                (!near || has_caught_up(f->second, facts)));
  });
  return static_cast<size_t>(live) >= raft::majority(voters.size());
}

/// Ticks since the member last responded to the leader.
uint64_t silence(raft::node_id id, const members_facts& facts) {
  const auto f = facts.followers.find(id);
  if (f == facts.followers.end())
    return 0;
  return f->second.heard ? f->second.silent_ticks.value_or(0) : UINT64_MAX;
}

std::string node(raft::node_id id) {
  return "node " + std::to_string(id);
}

result<plan> add_learner(const domain::change_members& wanted,
                         const members_facts& facts) {
  if (wanted.ids.size() != 1 || wanted.ids[0] == 0)
    return error{errc::bad_request, "one id above 0 is needed"};
  raft::member fresh{false, wanted.raft, wanted.http};
  auto known = facts.now.find(wanted.ids[0]);
  if (known != facts.now.end()) {
    fresh.voter = known->second.voter;
    auto added = facts.as_added.find(wanted.ids[0]);
    if (known->second == fresh ||
        (added != facts.as_added.end() && added->second == fresh))
      return plan{};
    return error{errc::bad_request,
                 node(wanted.ids[0]) + " is a member under other addresses"};
  }
  auto next = facts.now;
  next[wanted.ids[0]] = std::move(fresh);
  return plan{std::move(next)};
}

constexpr const char* lacks_entries =
  " has not stored all committed entries; check its disk space and its log";

const char* reason_for_lag(const raft::follower_status& learner,
                           const members_facts& facts) {
  if (!learner.heard)
    return " does not respond to the leader; check that it runs and is "
           "reachable";
  if (learner.snapshot)
    return " needs a snapshot; retry when it has installed one";
  if (learner.match == 0)
    return " has not acknowledged any entry yet; retry when it has caught up";
  return is_near(learner, facts) ? lacks_entries
                                 : " is not within 1,000 entries of the leader";
}

/// Names a voter that responds and still does not count, if there is one.
std::string reason_for_no_quorum(const members_facts& facts) {
  if (!facts.stalled.empty())
    return "; " + node(*facts.stalled.begin()) + " has a stalled disk";
  for (const auto& [id, follower] : facts.followers)
    if (follower.heard && follower.match < facts.required_index &&
        raft::voters_of(facts.now).contains(id))
      return "; " + node(id) + lacks_entries;
  return {};
}

result<plan> promote(raft::node_id id, const members_facts& facts) {
  auto f = facts.followers.find(id);
  if (facts.older.count(id) == 1)
    return error{
      errc::cluster_version,
      node(id) +
        " cannot read what this group writes: it runs an older version"};
  const auto learner =
    f == facts.followers.end() ? raft::follower_status{} : f->second;
  if (!learner.heard || !has_caught_up(learner, facts))
    return error{errc::learner_behind,
                 node(id) + reason_for_lag(learner, facts)};
  if (facts.stalled.contains(id))
    return error{errc::learner_behind, node(id) + " has a stalled disk"};
  auto next = facts.now;
  next[id].voter = true;
  return plan{std::move(next)};
}

result<plan> set_voters(const domain::change_members& wanted,
                        const members_facts& facts, bool others_stay) {
  for (auto id : wanted.ids) {
    auto known = facts.now.find(id);
    if (known == facts.now.end())
      return error{errc::not_found, node(id) + " is no member; add it first"};
    if (!known->second.voter)
      return promote(id, facts);
  }
  if (others_stay)
    return plan{};
  if (wanted.ids.empty())
    return error{errc::last_voter, "a raft group keeps at least one voter"};
  std::vector<raft::node_id> leaving;
  for (auto id : raft::voters_of(facts.now))
    if (std::count(wanted.ids.begin(), wanted.ids.end(), id) == 0)
      leaving.push_back(id);
  if (leaving.empty())
    return plan{};
  // A voter that has just stopped must not be needed for the next step.
  const auto first =
    std::max_element(leaving.begin(), leaving.end(), [&](auto a, auto b) {
      return silence(a, facts) < silence(b, facts);
    });
  auto next = facts.now;
  next[*first].voter = false;
  return plan{std::move(next)};
}

result<plan> remove(const domain::change_members& wanted,
                    const members_facts& facts) {
  auto next = facts.now;
  for (auto id : wanted.ids)
    if (next.erase(id) != 0) {
      if (raft::voters_of(next).empty())
        return error{errc::last_voter, node(id) + " is the last voter"};
      if (must_store_demotion(id, facts))
        next.emplace(id, facts.now.at(id)).first->second.voter = false;
      return plan{std::move(next)};
    }
  return plan{};
}

result<plan> step(const domain::change_members& wanted,
                  const members_facts& facts) {
  switch (wanted.kind) {
  case members_change::none:
    return plan{};
  case members_change::add_learner:
    return add_learner(wanted, facts);
  case members_change::promote:
    return set_voters(wanted, facts, true);
  case members_change::set_voters:
    return set_voters(wanted, facts, false);
  case members_change::remove:
    return remove(wanted, facts);
  }
  return plan{};
}

} // namespace

bool must_store_demotion(raft::node_id voter, const members_facts& facts) {
  const auto voters = raft::voters_of(facts.now);
  return voters.size() % 2 == 0 && voters.contains(voter) &&
         voter != facts.self;
}

result<plan> next_members(const domain::change_members& wanted,
                          const members_facts& facts) {
  auto next = step(wanted, facts);
  if (next && *next &&
      (!has_live_majority(facts.now, facts, false) ||
       !has_live_majority(**next, facts, true)))
    return error{errc::no_quorum,
                 "too few of the voters answer and are within 1,000 entries of "
                 "the leader, before the change or after it" +
                   reason_for_no_quorum(facts)};
  return next;
}

} // namespace queen::actors
