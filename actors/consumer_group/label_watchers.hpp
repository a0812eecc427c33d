// The label groups that wait for one consumer group to have candidates: see
// watch_queue. Use only inside the consumer group's activation.

#pragma once

#include "actors/consumer_group/consumer_group_actor.hpp"

#include <algorithm>

namespace queen::actors {

class label_watchers {
public:
  label_watchers(consumer_group_actor::pointer self,
                 consumer_group_state& state)
    : self_(self), state_(state) {}

  void add(const label_listener& listener) {
    if (!std::ranges::contains(listeners_, listener))
      listeners_.push_back(listener);
    notified_empty_ = false;
    state_.watch(true);
  }
  /// Call whenever the state has nothing more to do.
  void notify(domain::queue_id queue) {
    if (listeners_.empty())
      return;
    const bool ready = state_.candidates() > 0;
    if (!ready && (notified_empty_ || !state_.scan_complete()))
      return;
    send({queue, ready ? queue_status::ready : queue_status::empty,
          state_.partitions().ready_since()});
    notified_empty_ = !ready;
    if (ready)
      listeners_.clear();
    state_.watch(!ready);
  }
  void on_unload(domain::queue_id queue) const {
    send({queue, queue_status::unknown, 0});
  }

private:
  void send(const queue_status& status) const {
    for (const auto& listener : listeners_)
      self_->send(listener, status);
  }

  consumer_group_actor::pointer self_;
  consumer_group_state& state_;
  std::vector<label_listener> listeners_;
  bool notified_empty_ = false; // all of them know that the queue is empty
};

} // namespace queen::actors
