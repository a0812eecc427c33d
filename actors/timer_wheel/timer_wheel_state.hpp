// The timers of a raft group: judges schedules, cancels and fires on committed
// state, and keeps in memory which of them are due soon; all others stay in
// the store.

#pragma once

#include "actors/domain/applied_entry.hpp"
#include "actors/domain/effects.hpp"
#include "actors/domain/participants.hpp"
#include "actors/domain/replies.hpp"
#include "actors/runtime/inspection_fields.hpp"
#include "persistence/store/store.hpp"

#include <map>
#include <set>

namespace queen::actors {

struct timer_ref {
  domain::uuid tenant;
  std::string queue, timer_key;

  auto operator<=>(const timer_ref&) const = default;
};

/// The key under which a timer is reserved.
uint64_t reservation_of(const domain::uuid& tenant, std::string_view queue,
                        std::string_view timer_key);
key_hashes timers_of(const domain::transaction& call, const item_list& items);

/// The timer's next run, with its promised message; none: there is no other.
/// Errors: this node does not know its time zone.
result<std::optional<domain::timer_record>>
after_run(const domain::timer_record& timer, domain::time_us now,
          const domain::uuid& message_id);

std::optional<domain::timer_record> read_timer(const persistence::store& from,
                                               const timer_ref& which);

/// Adds what fires a timer: its message, and the operation. A missed run that
/// is to be skipped gets no message. `now` is in the id of a manual extra run.
void add_fire(domain::transaction& call, const domain::timer_record& timer,
              domain::timer_op op, domain::time_us now);

/// If the transaction is the fire of a due timer, a copy with its message;
/// otherwise null. No `ensure` of the timer may be in flight.
std::shared_ptr<const domain::transaction>
with_due_message(const domain::transaction& request,
                 const persistence::store& store, domain::time_us now);

class timer_wheel_state {
public:
  // How far the near part reaches.
  static constexpr domain::time_us usual_horizon = 60 * 1000000ll;

  explicit timer_wheel_state(const persistence::store& store,
                             size_t near_max = 65536,
                             domain::time_us horizon = usual_horizon)
    : store_(store), near_max_(near_max), horizon_(horizon) {}

  struct decision {
    domain::abort_reason reason = domain::abort_reason::none;
    std::string error;
    std::optional<uint32_t> failed_item; // the operation that caused the abort
    std::vector<domain::timer_result> results; // parallel to `items`
    std::vector<domain::effect> effects;
  };
  decision evaluate(const domain::transaction& call, const item_list& items,
                    domain::time_us now, domain::time_us clock_lag_us = 0,
                    format_level level = newest_level) const;

  void applied(const applied_entry& entry);

  /// What is to be fired now, at most `count`; each is given once until
  /// `again` or an entry says more about it.
  std::vector<timer_ref> take_due(domain::time_us now, size_t count);
  /// Its fire did not come about: not before `at`.
  void again(const timer_ref& which, domain::time_us at);
  /// When there may be something to take or to read.
  domain::time_us next_wakeup(domain::time_us now) const;

  std::optional<domain::timer_record> stored(const timer_ref& which) const;
  size_t near() const { return due_.size(); }
  /// The next timers that are due, in order.
  std::vector<inspection_fields> due_next(size_t most) const;

private:
  decision fire(const domain::timer_op& op,
                const std::optional<domain::timer_record>& there,
                const domain::uuid& tenant, domain::time_us now) const;
  void on_changed(const applied_timer& timer);
  void set(const timer_ref& which, domain::time_us due);
  void forget(const timer_ref& which);
  void read_on(domain::time_us now);
  void shed();

  const persistence::store& store_;
  size_t near_max_;
  domain::time_us horizon_;
  std::set<std::pair<domain::time_us, timer_ref>> due_;
  std::map<timer_ref, domain::time_us> near_;
  domain::time_us read_until_ = 0; // all that is due before is in memory
  /// If set, the timers due at `read_until_` have been read up to this key.
  /// Parked ones stay in the index, and must not be read again and again.
  std::string resume_key_;
};

} // namespace queen::actors
