#include "actors/node/recovery/survivor_guard.hpp"

namespace queen::actors {

survivor_guard::decision
survivor_guard::on_message(const raft::message& message,
                           raft::log_origin origin, int64_t now_us) {
  if (joined_)
    return decision::deliver;
  if (std::holds_alternative<raft::append_request>(message.body))
    return on_leader(message.from);
  if (const auto* request = std::get_if<raft::vote_request>(&message.body)) {
    const raft::log_position end{request->last_term, request->last_index};
    // The recovered cluster has committed entries, so the end of this log says
    // nothing about the writes before the recovery. An empty log has no term.
    if (origin == raft::log_origin::shared && end.term != 0)
      return eligible_.empty() ? decision::stop : decision::deliver;
    if (end <= end_)
      awaited_.erase(message.from);
    if (end >= end_)
      eligible_.insert(message.from);
  }
  if (std::holds_alternative<raft::vote_response>(message.body) &&
      !awaited_.empty() && now_us < waits_until_us_)
    return decision::drop;
  // Only a leader gets these.
  joined_ = std::holds_alternative<raft::append_response>(message.body);
  return decision::deliver;
}

survivor_guard::decision survivor_guard::on_leader(raft::node_id leader) {
  joined_ = joined_ || eligible_.contains(leader);
  return joined_ ? decision::deliver : decision::stop;
}

} // namespace queen::actors
