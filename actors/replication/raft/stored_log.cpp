#include "actors/replication/raft/stored_log.hpp"

#include <fmt/format.h>

namespace queen::actors {

// The boot has released what the store had applied.
stored_log::stored_log(raft_actor::pointer self, const raft_wiring& wiring)
  : self_(self), wiring_(wiring),
    rewritten_(wiring.log_members ? wiring.core->log().last_index() : 0),
    checkpointed_(wiring.core->log().delivered()) {}

void stored_log::read(const raft::log_read& request) {
  if (request.first <= rewritten_ || !wiring_.log_reader ||
      prefers_snapshot(request.follower))
    self_->send(self_, log_entries_read{request, error{errc::not_found, ""}});
  else
    self_->send(wiring_.log_reader,
                read_log_entries{wiring_.group, request, self_});
}

// The entries could exhaust a full member's disk before it reaches a deletion.
// A snapshot is accepted only if it fits, and may free that disk.
bool stored_log::prefers_snapshot(raft::node_id member) const {
  return wiring_.member_fitness && !tried_snapshot_.contains(member) &&
         wiring_.member_fitness->all()[member].state == fitness::disk_full;
}

void stored_log::on_read(log_entries_read& event) {
  if (event.stored)
    return wiring_.core->entries_read(event.request, std::move(*event.stored));
  if (const auto& failure = event.stored.reason();
      failure.code != errc::not_found)
    wiring_.warn(fmt::format("group {}: failed to read the log for node {}, "
                             "which gets a snapshot instead: {}",
                             wiring_.group, event.request.follower,
                             failure.detail));
  wiring_.core->entries_read(event.request, std::nullopt);
}

void stored_log::on_checkpointed(raft::index_t index) {
  checkpointed_ = std::max(checkpointed_, index);
  release();
}

void stored_log::tick() {
  std::erase_if(tried_snapshot_, [this](raft::node_id member) {
    const auto& core = *wiring_.core;
    return !core.is_leader() ||
           core.followers()[member].match + 1 >= core.log().first_index();
  });
  if (needed_hold() != held_after_)
    release();
}

std::optional<raft::index_t> stored_log::needed_hold() const {
  const auto after = wiring_.core->needed_after();
  if (after >= checkpointed_)
    return std::nullopt;
  return after;
}

void stored_log::release() {
  held_after_ = needed_hold();
  self_->send(wiring_.log,
              release_log{wiring_.group, checkpointed_, held_after_});
}

} // namespace queen::actors
