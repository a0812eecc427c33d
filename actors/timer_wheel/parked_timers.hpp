// The due timers of full queues. They stay in the store with their due times,
// and only each queue's earliest time is kept here. Once a queue has room, its
// timers are released in due order, one round at a time.

#pragma once

#include "actors/timer_wheel/timer_wheel_state.hpp"

namespace queen::actors {

class parked_timers {
public:
  explicit parked_timers(const persistence::store& store) : store_(store) {}

  /// The timer was rejected because its queue is full.
  void park(const timer_ref& timer, domain::time_us due);
  /// Returns true if a timer that has just become due must wait for earlier
  /// ones. While its queue is full it is tried anyway, because a duplicate
  /// needs no room.
  bool defer(const timer_ref& timer, domain::time_us due);
  void on_space_changed();

  /// At most `count` timers to fire now. Call `on_fired` for each, whatever
  /// becomes of it.
  std::vector<timer_ref> release(domain::time_us now, size_t count);
  void on_fired(const timer_ref& timer);

private:
  using queue_name = std::pair<domain::uuid, std::string>;
  struct parked_queue {
    std::string from; // no parked timer is earlier in the due index
    size_t in_flight = 0;
    std::string untried_from; // the same for the deferred ones; empty: none
  };

  queue_name take_next_queue();
  bool is_full(const queue_name& name) const;
  std::optional<domain::queue_record>
  stored_queue(const queue_name& name) const;
  void read_round(const queue_name& name, parked_queue& queue,
                  domain::time_us now, size_t count,
                  std::vector<timer_ref>& out) const;

  const persistence::store& store_;
  std::map<queue_name, parked_queue> queues_;
  std::set<queue_name> to_check_;
  queue_name last_checked_;
};

} // namespace queen::actors
