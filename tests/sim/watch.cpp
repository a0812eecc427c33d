#include "tests/sim/watch.hpp"

#include "actors/domain/effects.hpp"

namespace queen::sim {

complaints watch::posted(raft::node_id from, const actors::peer_message& what) {
  auto peer_message = std::get_if<actors::raft_message>(&what.body);
  if (!peer_message)
    return {};
  auto& m = peer_message->body;
  if (auto ask = std::get_if<raft::vote_request>(&m.body);
      ask && !ask->pre_vote)
    return voted(from, groups_[what.group], ask->term, from);
  if (auto vote = std::get_if<raft::vote_response>(&m.body);
      vote && vote->granted && !vote->pre_vote)
    return voted(from, groups_[what.group], vote->term, m.to);
  auto append = std::get_if<raft::append_request>(&m.body);
  if (!append)
    return {};
  return appended(from, groups_[what.group], *append);
}

complaints watch::voted(raft::node_id from, group& in, raft::term_t term,
                        raft::node_id candidate) {
  auto first = in.votes.emplace(std::pair{term, from}, candidate).first->second;
  if (first == candidate)
    return {};
  return {"election safety: node " + std::to_string(from) + " votes for " +
          std::to_string(first) + " and for " + std::to_string(candidate) +
          " in term " + std::to_string(term)};
}

void watch::lost_tail(raft::node_id node) {
  for (auto& [number, in] : groups_)
    std::erase_if(in.votes, [node](const auto& vote) {
      return vote.first.second == node && vote.second == node;
    });
}

complaints watch::appended(raft::node_id from, group& in,
                           const raft::append_request& m) {
  complaints out;
  auto leader = in.leaders.emplace(m.term, from).first->second;
  if (leader != from)
    out.push_back("election safety: nodes " + std::to_string(leader) + " and " +
                  std::to_string(from) + " both lead in term " +
                  std::to_string(m.term));
  auto is_there = [&](raft::index_t index, raft::term_t term) {
    auto at = std::to_string(index);
    bool committed = index <= m.commit;
    auto known = in.committed.find(index);
    if (known == in.committed.end()) {
      if (committed)
        in.committed.emplace(index, std::pair{term, m.term});
      return;
    }
    auto& [its_term, told] = known->second;
    if (its_term != term && committed)
      out.push_back("state machine safety: two entries are committed at " + at);
    else if (its_term != term && m.term >= told)
      out.push_back("leader completeness: the leader of term " +
                    std::to_string(m.term) + " lacks the committed entry " +
                    at);
    // An old leader that was cut off may go on sending what it had instead.
    if (committed)
      told = std::min(told, m.term);
  };
  if (m.before_index > 0)
    is_there(m.before_index, m.before_term);
  auto before = m.before_term;
  for (auto& e : m.entries) {
    seen_entry now{
      before, domain::id_hash(e.payload ? *e.payload : std::string_view{}), {}};
    auto [known, fresh] = in.entries.emplace(std::pair{e.index, e.term}, now);
    auto& seen = known->second;
    if (fresh && e.kind == raft::entry_kind::command)
      if (auto entry = domain::decode_entry(e.payload))
        seen.request = entry->request_id;
    if (seen.before != now.before || seen.bytes != now.bytes)
      out.push_back("log matching: entry " + std::to_string(e.index) +
                    " of term " + std::to_string(e.term) + " is not the same");
    is_there(e.index, e.term);
    before = e.term;
  }
  add(out, ran_twice(in, m));
  return out;
}

// Each entry names the term of the one before it, so what is committed can be
// followed back from any message of a leader.
complaints watch::ran_twice(group& in, const raft::append_request& m) {
  complaints out;
  auto term = m.before_term;
  auto upto = std::min(m.before_index, m.commit);
  if (upto <= in.looked_at)
    return out; // nothing has been committed since the last look
  for (auto at = m.before_index; at > in.looked_at; --at) {
    auto entry = in.entries.find({at, term});
    if (entry == in.entries.end())
      return out; // of a group that was alone
    term = entry->second.before;
    auto& request = entry->second.request;
    if (at > upto || request.nil())
      continue;
    auto first = in.ran.emplace(request, at).first->second;
    if (first != at)
      out.push_back("exactly once: entries " + std::to_string(first) + " and " +
                    std::to_string(at) + " are of one call");
  }
  in.looked_at = std::max(in.looked_at, upto);
  return out;
}

raft::term_t watch::term_of(uint32_t group) const {
  auto i = groups_.find(group);
  return i == groups_.end() || i->second.leaders.empty()
           ? 0
           : i->second.leaders.rbegin()->first;
}

std::vector<raft::node_id> watch::leaders_since(uint32_t group,
                                                raft::term_t after) const {
  std::vector<raft::node_id> out;
  if (auto i = groups_.find(group); i != groups_.end())
    for (auto l = i->second.leaders.upper_bound(after);
         l != i->second.leaders.end(); ++l)
      out.push_back(l->second);
  return out;
}

complaints watch::applied(raft::node_id at, uint32_t group, uint64_t index,
                          uint64_t digest) {
  auto& known = groups_[group].digests.emplace(index, digest).first->second;
  if (known == digest)
    return {};
  return {"node " + std::to_string(at) + " holds another state of group " +
          std::to_string(group) + " after entry " + std::to_string(index) +
          " than was there before"};
}

} // namespace queen::sim
