// A claim that a lease has granted. The lease stays reserved until the entry
// with the claim's effects is applied. Destroying this object before the entry
// is proposed releases the lease.

#pragma once

#include "actors/consumer_group/consumer_group_messages.hpp"

#include <caf/send.hpp>

namespace queen::actors {

class granted_claim {
public:
  explicit granted_claim(claim_reply&& reply) : reply_(std::move(reply)) {}
  ~granted_claim() {
    if (reply_.lease)
      caf::anon_send(reply_.lease, decided{reply_.sequence, false});
  }
  granted_claim(granted_claim&& other) noexcept
    : reply_(std::move(other.reply_)) {
    other.reply_.lease = participant_actor{};
  }
  granted_claim& operator=(granted_claim&&) = delete;

  domain::partition_id partition() const { return reply_.partition; }
  domain::popped_partition& batch() { return reply_.popped; }

  /// Moves the effects into an entry that is about to be proposed. Returns the
  /// participant to notify when it is applied.
  in_flight::participant propose_in(domain::log_entry& entry) {
    std::move(reply_.effects.begin(), reply_.effects.end(),
              std::back_inserter(entry.effects));
    return {reply_.sequence, std::exchange(reply_.lease, participant_actor{})};
  }

private:
  claim_reply reply_;
};

} // namespace queen::actors
