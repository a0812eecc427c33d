// One transaction in flight: collects the votes, decides, and builds the reply.
// If several participants reject it, the reason is the first in the order acks,
// pushes, KV, timers, acks without effect. Pure.

#pragma once

#include "actors/domain/applied_entry.hpp"
#include "actors/domain/participants.hpp"
#include "actors/domain/vote.hpp"
#include "actors/runtime/inspection_fields.hpp"

namespace queen::actors {

struct participant_plan {
  participant_kind kind = participant_kind::lease;
  item_list items;
  /// Names a lease that has no items, because the transaction only requires it.
  std::string name = {};
};

class transaction_state {
public:
  /// `preamble`: effects on which no participant votes, such as new queues.
  transaction_state(voted_command command,
                    std::vector<participant_plan> participants,
                    std::vector<domain::effect> preamble);

  /// `took_us` is reported by a dry run.
  void add(vote received, int64_t took_us = 0);
  bool has_all_votes() const { return missing_ == 0; }

  struct decision {
    bool commit = false;
    bool on_planned = false; // the reply must wait for a read barrier
    std::vector<domain::effect> effects; // empty: there is nothing to log
  };
  /// Call once, after the last vote.
  decision decide();

  /// `entry` is null if nothing was logged. Call once, and not before
  /// `outcome`.
  domain::reply reply(const applied_entry* entry);
  /// The effect that stores the reply of a committed transaction. With an
  /// idempotency key it expires at `expires_at`; 0 selects the default.
  domain::put_outcome outcome(domain::time_us expires_at = 0) const;

  /// Null for an extension or a seek.
  const domain::transaction* transaction() const;
  const std::vector<participant_plan>& participants() const {
    return participants_;
  }
  const vote& vote_of(size_t slot) const { return votes_[slot]; }
  /// The first `limit` votes, rejections first.
  std::vector<domain::vote_view> votes(size_t limit) const;
  /// The same while votes are missing; those come first.
  std::vector<inspection_fields> inspect_votes(size_t limit) const;

private:
  const vote* first_rejection() const;
  const std::string* lost_required_lease() const;
  std::optional<uint32_t> failed_index(const vote& rejection) const;
  domain::transaction_reply aborted() const;
  domain::transaction_reply explained() const;
  domain::transaction_reply
  committed(const std::vector<domain::offset_t>& first_offsets,
            std::vector<uint32_t>* append_numbers) const;
  domain::transaction_reply committed_short() const;
  domain::extend_reply extended() const;
  domain::count_reply moved() const;
  domain::vote_view describe(const participant_plan& participant) const;

  voted_command command_;
  std::vector<participant_plan> participants_;
  std::vector<domain::effect> preamble_;
  std::vector<vote> votes_;      // by slot
  std::vector<int64_t> took_us_; // by slot; only for a dry run
  size_t missing_ = 0;
  // The cause of an abort: a vote, or a required lease that nobody holds.
  std::optional<uint32_t> rejected_slot_;
  std::optional<std::string> lost_lease_id_;
};

} // namespace queen::actors
