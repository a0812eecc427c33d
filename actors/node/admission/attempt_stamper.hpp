// Stamps the attempts that one thread reads from its clients. Not thread-safe.

#pragma once

#include "actors/domain/replies.hpp"
#include "actors/node/admission/freeze_detector.hpp"
#include "actors/protocol/group_status.hpp"
#include "actors/runtime/environment.hpp"

namespace queen::actors {

/// One for each Raft group, because each has its own cluster clock.
class attempt_stamper {
public:
  attempt_stamper(environment& env, const group_status& status)
    : env_(env), status_(status) {}

  /// Call every 100 ms.
  void tick();
  /// Stamps every part of the command that has an idempotency key or a pop
  /// name. `attempt` has all fields but `held_since`. The request's first bytes
  /// were read `age_us` ago, after its connection had been silent for
  /// `silence_us`.
  void stamp(domain::command& command, domain::attempt_stamp attempt,
             int64_t age_us, int64_t silence_us = 0) const;

private:
  environment& env_;
  const group_status& status_;
  freeze_detector freezes_;
  // On the node's own clock, because a node that has just started can freeze
  // before it knows the cluster's.
  freeze_detector local_freezes_;
};

/// The stamp of the command's keyed parts; empty if it has none.
domain::attempt_stamp stamp_of(const domain::command& command);

/// Whether no attempt with a lower number can take effect after this reply.
bool is_final(const domain::command& command, const domain::reply& reply);

} // namespace queen::actors
