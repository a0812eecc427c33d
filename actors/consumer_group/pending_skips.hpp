// The cursor moves past messages that a group's filter rejects. They are
// collected while pops go on claiming, so that many share one entry and one
// disk sync.

#pragma once

#include "actors/consumer_group/granted_claim.hpp"

namespace queen::actors {

class pending_skips {
public:
  void add(claim_reply reply) {
    pops_.push_back(reply.ticket);
    collected_.emplace_back(std::move(reply));
  }
  bool has_collected() const { return !collected_.empty(); }
  /// Their leases are reserved meanwhile, so an entry must not take long to
  /// fill.
  bool is_full() const { return collected_.size() >= 256; }
  bool idle() const { return collected_.empty() && proposed_.empty(); }

  /// The caller must propose the result under `sequence`.
  std::vector<granted_claim> take(sequence_number sequence) {
    proposed_[sequence] = std::exchange(pops_, {});
    return std::exchange(collected_, {});
  }
  /// The pop of each skip in that entry; empty if it is another entry.
  std::vector<ticket_id> on_applied(sequence_number sequence) {
    auto entry = proposed_.extract(sequence);
    return entry ? std::move(entry.mapped()) : std::vector<ticket_id>{};
  }

private:
  std::vector<granted_claim> collected_;
  std::vector<ticket_id> pops_; // parallel to `collected_`
  std::map<sequence_number, std::vector<ticket_id>> proposed_;
};

} // namespace queen::actors
