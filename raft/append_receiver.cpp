#include "raft/append_receiver.hpp"

namespace queen::raft {

void append_receiver::follow(node_id leader, const append_request& request) {
  node_.leader = leader;
  node_.no_votes_until = node_.now + node_.settings.election_ticks;
  election_.end_candidacy();
  election_.await_leader();
  recovery_.on_leader_heard(leader);
  node_.log.on_leader_commit(request.commit);
  if (request.done_with > done_with_) {
    done_with_ = request.done_with;
    compact_log();
  }
}

void append_receiver::on_keep_alive(node_id from) {
  if (from != node_.leader || node_.installing ||
      recovery_.ignores_leader(from))
    return;
  node_.no_votes_until = node_.now + node_.settings.election_ticks;
  election_.await_leader();
  node_.send_now(from, keep_alive{node_.state.term});
}

void append_receiver::on_request(node_id from, const append_request& request) {
  append_response reply{node_.state.term,     false,         0,
                        request.before_index, request.round, request.sent};
  if (recovery_.ignores_leader(from))
    return;
  if (request.term < node_.state.term) // section 3.3: the sender steps down
    return node_.send_when_durable(from, reply);
  if (node_.leader == node_.settings.self)
    return; // section 3.2: a term has one leader, so the request is invalid
  follow(from, request);
  if (node_.installing || !node_.log.is_well_formed(request))
    return;
  if (auto at = node_.history.index_to_compare(request); at != 0) {
    reply.index = at;
    return node_.send_when_durable(from, reply);
  }
  const bool has_backlog =
    node_.log.entries().footprint() >
    node_.settings.retain_bytes_max + node_.settings.catch_up_bytes_max;
  reply.accepted = node_.log.try_append(request);
  if (reply.accepted) {
    reply.index = request.before_index + request.entries.size();
    node_.log.commit(std::min(request.commit, reply.index));
    if (node_.recovering)
      reply.index = recovery_.acknowledgeable_index(request, reply.index);
    // Entries stay in memory until they are applied, so a node that catches up
    // lets the leader's window advance no faster than it applies them.
    if (has_backlog && reply.index < request.commit)
      reply.index = std::min(reply.index, node_.log.applied());
  } else {
    reply.index = node_.log.conflict_hint(request.before_index);
  }
  node_.send_when_durable(from, reply);
  // A slow disk delays that response. Sections 6.2 and 6.4 only need to know
  // that this node is alive, which it can say at once.
  if (node_.log.durable_index() < node_.log.last_index() &&
      responded_at_ < node_.now) {
    responded_at_ = node_.now;
    reply.accepted = false;
    reply.index = reply.before_index = 0;
    node_.send_now(from, reply);
  }
}

} // namespace queen::raft
