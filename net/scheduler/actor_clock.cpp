#include "net/scheduler/actor_clock.hpp"

namespace queen::net {

void actor_clock::track(const caf::abstract_actor& actor) {
  const std::lock_guard lock{mutex_};
  with_timeouts_.insert(actor.id());
}

void actor_clock::set_ordinary_timeout(time_point due,
                                       caf::abstract_actor* actor,
                                       caf::atom_value type, uint64_t id) {
  track(*actor);
  actors::caf_actor_clock::set_ordinary_timeout(due, actor, type, id);
}

void actor_clock::set_request_timeout(time_point due,
                                      caf::abstract_actor* actor,
                                      caf::message_id id) {
  track(*actor);
  actors::caf_actor_clock::set_request_timeout(due, actor, id);
}

void actor_clock::set_multi_timeout(time_point due, caf::abstract_actor* actor,
                                    caf::atom_value type, uint64_t id) {
  track(*actor);
  actors::caf_actor_clock::set_multi_timeout(due, actor, type, id);
}

void actor_clock::cancel_timeouts(caf::abstract_actor* actor) {
  {
    const std::lock_guard lock{mutex_};
    if (with_timeouts_.erase(actor->id()) == 0)
      return;
    ++cancellations_;
  }
  actors::caf_actor_clock::cancel_timeouts(actor);
}

uint64_t actor_clock::cancellations() const {
  const std::lock_guard lock{mutex_};
  return cancellations_;
}

} // namespace queen::net
