#include "actors/runtime/direct_dispatch.hpp"

#include "actors/runtime/inspection.hpp"
#include "config/ensure.hpp"
#include "config/prefetch.hpp"

#include <caf/send.hpp>

namespace queen::actors {

direct_receiver* direct_dispatch_table::find(caf::actor_id id) const {
  const auto found = receivers_.find(id);
  return found == receivers_.end() ? nullptr : found->second;
}

direct_receiver* direct_dispatch_table::find_idle(caf::actor_id id) const {
  auto receiver = find(id);
  if (!receiver && all_lanes_->single_threaded)
    for (auto& lane : all_lanes_->lanes)
      if (&lane != this && (receiver = lane.find(id)))
        break;
  if (!receiver || direct_receiver::depth_ == direct_receiver::depth_max)
    return nullptr;
  // With many partitions, an actor's state has left the CPU cache by its next
  // message.
  prefetch_bytes(receiver, 1024);
  // An actor's mailbox is blocked exactly while the actor waits for messages.
  return !receiver->running_ && receiver->self_->mailbox().blocked() ? receiver
                                                                     : nullptr;
}

void direct_dispatch_table::erase_later(caf::actor_id id) {
  const std::lock_guard lock{unreachable_mutex_};
  unreachable_.push_back(id);
}

void direct_dispatch_table::erase_unreachable() {
  const std::lock_guard lock{unreachable_mutex_};
  for (auto id : std::exchange(unreachable_, {}))
    receivers_.erase(id);
}

direct_receiver::direct_receiver(dispatch_table_ptr table,
                                 caf::scheduled_actor* self)
  : table_(std::move(table)), self_(self), block_(self->ctrl()) {
  if (!table_)
    return;
  table_->erase_unreachable();
  table_->receivers_.emplace(block_->aid, this);
}

// An actor is destroyed either in its own activation or on whichever thread
// drops its last handle. In the second case nothing can look it up any more, so
// its entry is removed later by the lane's owner.
direct_receiver::~direct_receiver() {
  if (!table_)
    return;
  if (block_->strong_refs.load() == 0)
    table_->erase_later(block_->aid);
  else
    table_->receivers_.erase(block_->aid);
}

void direct_receiver::unhandled_message() {
  constexpr bool receiver_has_handler = false;
  ENSURE(receiver_has_handler);
}

// Same outcome as an exception in a message handler: the supervisor learns the
// reason, and the sender continues.
void direct_receiver::fail(const std::exception_ptr& exception) {
  self_->send_exit(self_->address(), exit_reason_of(exception));
}

} // namespace queen::actors
