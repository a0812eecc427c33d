// CAF's clock, except that it ignores the exit of an actor that never set a
// timeout. CAF reports every exit to the clock thread, and waking that thread
// is the largest cost of unloading an entity. Thread-safe.

#pragma once

#include "actors/runtime/caf_internals/scheduling.hpp"

#include <mutex>
#include <unordered_set>

namespace queen::net {

class actor_clock final : public actors::caf_actor_clock {
public:
  void set_ordinary_timeout(time_point due, caf::abstract_actor* actor,
                            caf::atom_value type, uint64_t id) override;
  void set_request_timeout(time_point due, caf::abstract_actor* actor,
                           caf::message_id id) override;
  void set_multi_timeout(time_point due, caf::abstract_actor* actor,
                         caf::atom_value type, uint64_t id) override;
  void cancel_timeouts(caf::abstract_actor* actor) override;

  /// The number of exits that were passed to the clock thread.
  uint64_t cancellations() const;

private:
  void track(const caf::abstract_actor& actor);

  mutable std::mutex mutex_;
  std::unordered_set<caf::actor_id> with_timeouts_;
  uint64_t cancellations_ = 0;
};

} // namespace queen::net
