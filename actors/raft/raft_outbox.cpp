#include "actors/raft/raft_outbox.hpp"

#include "actors/raft/entry_levels.hpp"

#include <caf/send.hpp>

namespace queen::actors {

void raft_outbox::post(std::vector<raft::message> messages) {
  for (auto& m : messages) {
    auto link = wiring_.links ? wiring_.links->to(m.to) : peer_link_actor{};
    if (!link)
      continue;
    // An older version takes what it cannot read for damage, so it gets nothing
    // of that until it has been upgraded and says so.
    auto append = std::get_if<raft::append_request>(&m.what);
    if (append && !reads(m.to, highest_level(append->entries)))
      append->entries.clear();
    auto steady_us = wiring_.env->broker_us();
    auto ahead_us = wiring_.status->clock_ahead.load();
    auto clock = ahead_us != 0 ? steady_us + ahead_us : 0;
    self_->send(link, queen::actors::post{
                        {wiring_.group, raft_message{std::move(m), clock}}});
  }
}

result<void> raft_outbox::reads(raft::node_id node, format_level level) const {
  return level == first_level || !wiring_.formats
           ? result<void>{}
           : wiring_.formats->read_by(node, level);
}

} // namespace queen::actors
