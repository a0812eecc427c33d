// Who belongs to the group, how they are, and handing over to one of them.

#include "raft/core.hpp"

#include <algorithm>

namespace queen::raft {

namespace {

size_t differing(const std::set<node_id>& a, const std::set<node_id>& b) {
  auto missing = [](auto& from, auto& in) {
    return std::count_if(from.begin(), from.end(),
                         [&](auto id) { return in.count(id) == 0; });
  };
  return static_cast<size_t>(missing(a, b) + missing(b, a));
}

} // namespace

// Section 4.1. Old and new majorities overlap only when they differ by one
// voter, and only while a leader knows that no other change is under way:
// neither one of its own that is not committed, nor one of an earlier leader,
// which its own first entry rules out.
result<index_t> core::propose_members(queen::raft::members next) {
  if (!leads() || transfer_to_ != 0)
    return error{errc::no_leader, "this node does not lead the group"};
  if (membership_.since() > commit_)
    return error{errc::change_in_progress,
                 "the last change of the members is not committed yet"};
  auto voters = voters_of(next);
  auto text = encode(next);
  auto readable = decode_members(text);
  if (voters.empty() || next.count(0) == 1 || !readable || *readable != next)
    return error{errc::bad_request, "a group needs a voter, and each member an "
                                    "id above 0 and addresses of some length"};
  if (differing(voters, membership_.voters()) > 1)
    return error{errc::bad_request,
                 "one voter can be added or removed at a time"};
  add({state_.term, log_.last() + 1, entry_kind::members,
       std::make_shared<const std::string>(std::move(text))});
  replicate(); // who is removed hears of it, if all goes well
  lead_members();
  return log_.last();
}

void core::lead_members() {
  std::erase_if(followers_,
                [&](auto& f) { return members().count(f.first) == 0; });
  for (auto& [id, m] : members())
    if (id != options_.self) {
      auto [f, fresh] = followers_.try_emplace(id, log_.last() + 1, now_);
      if (fresh) // what it has is not known, so it may need all that is here
        f->second.wants_after = log_.first() - 1;
    }
}

std::map<node_id, follower_status> core::followers() const {
  std::map<node_id, follower_status> out;
  for (auto& [id, f] : followers_)
    out[id] = {
      f.match(), f.answered && now_ < f.heard + options_.election_ticks,
      f.lacking(), f.answered ? std::optional{now_ - f.heard} : std::nullopt};
  return out;
}

// A follower counts from the last word of its leader, who would not go on
// without a majority.
uint64_t core::quorum_silent_ticks() const {
  auto last = role_ == role::leader
                ? majority_has(now_, [](auto& f) { return f.heard; })
                : silent_until_ -
                    std::min<uint64_t>(silent_until_, options_.election_ticks);
  return now_ - std::min(now_, last);
}

node_id core::successor() const {
  node_id best = 0;
  for (auto& [id, f] : followers_)
    if (membership_.is_voter(id) && now_ < f.heard + options_.election_ticks &&
        (best == 0 || f.match() > match(best)))
      best = id;
  return best;
}

result<void> core::transfer(node_id to) {
  if (role_ != role::leader)
    return error{errc::no_leader, "this node does not lead the group"};
  if (to == 0)
    to = successor();
  if (to == options_.self || !membership_.is_voter(to))
    return error{errc::not_found, "no other voter has this id"};
  transfer_to_ = to;
  transfer_sent_ = false;
  transfer_until_ = now_ + options_.election_ticks;
  return {};
}

// Section 3.10: the target must hold the whole log, or it could not win.
void core::finish_transfer() {
  if (transfer_to_ == 0 || transfer_sent_ || match(transfer_to_) != log_.last())
    return;
  transfer_sent_ = true;
  // From here on others vote although they hear this leader (section 6.4.1),
  // and a message that is late may have them do so long after.
  lease_over_ = true;
  send_now(transfer_to_, timeout_now{state_.term});
  if (is_demoted())
    become_follower(state_.term);
}

bool core::is_demoted() const {
  return commit_ >= membership_.since() && !membership_.is_voter(options_.self);
}

} // namespace queen::raft
