#include "actors/replication/raft/raft_outbox.hpp"

#include "actors/replication/raft/entry_levels.hpp"

#include <caf/send.hpp>

namespace queen::actors {

void raft_outbox::post(std::vector<raft::message> messages) {
  for (auto& message : messages) {
    auto link =
      wiring_.links ? wiring_.links->to(message.to) : peer_link_actor{};
    if (!link)
      continue;
    if (std::holds_alternative<raft::keep_alive>(message.body) &&
        !wiring_.supports(message.to, serving_level))
      continue;
    // An older version treats an entry that it cannot read as corruption, so it
    // gets no such entries until it announces an upgrade.
    if (auto* append = std::get_if<raft::append_request>(&message.body))
      if (const auto readable =
            wiring_.supports(message.to, highest_level(append->entries));
          !readable) {
        // Its response would cause the next append at once, without an end.
        if (readable.reason().code == errc::cluster_version)
          continue;
        append->entries.clear();
      }
    auto steady_us = wiring_.env->broker_us();
    auto ahead_us = wiring_.status->clock_ahead.load();
    auto clock = ahead_us != 0 ? steady_us + ahead_us : 0;
    self_->send(link,
                queen::actors::post{
                  {wiring_.group, raft_message{std::move(message), clock}}});
  }
}

} // namespace queen::actors
