// The subscription of one consumer group to one queue, as the group's actor
// knows it: loaded from the store, created by the first pop, and replaced when
// the group is deleted. Methods return the effect that the actor
// must propose; the tracker only reads the store.

#pragma once

#include "actors/consumer_group/subscriptions.hpp"

#include <optional>
#include <string>

namespace queen::actors {

class subscription_tracker {
public:
  using write = std::optional<domain::put_group>;

  /// `store` must outlive the tracker.
  subscription_tracker(const persistence::store& store,
                       const domain::uuid& tenant, std::string queue,
                       std::string group);

  /// None for the default group, which reads from the oldest message.
  const std::optional<domain::group_record>& current() const {
    return subscription_;
  }
  /// Whether pops can be served.
  bool ready() const {
    return !creating_ &&
           (default_group_ ? !must_record_ : subscription_.has_value());
  }
  /// Whether the entry of `create` is still in flight.
  bool creating() const { return creating_; }
  /// Whether `load` may find a subscription.
  bool needs_load() const { return !default_group_ && !subscription_; }
  /// Whether this is the default group and is paused according to the store.
  bool default_group_paused() const;

  /// Reads the group's own subscription, or else adopts one by labels.
  write load(const labels& queue_labels, bool queue_exists);
  /// Whether the pop may bring the group to a job queue: see `check_start`.
  /// There the default group too is not `ready` until it has subscribed.
  result<void> admit(const domain::pop& pop);
  /// Subscribes with the group's first pop. Nothing may be delivered before
  /// `created`, because the entry's index defines which messages are new.
  domain::put_group create(const domain::pop& first, domain::time_us now);
  void created(uint64_t index);
  /// Takes the start that apply has stored, which may be that of a seek.
  void on_stored(const domain::group_record& stored);
  void rejected();
  /// The deletion of this queue is in the log, but may not have applied.
  void ignore_rows_of(domain::queue_id deleted, bool keeps_groups) {
    deleted_queue_ = deleted;
    keeps_groups_ = keeps_groups;
    admitted_ = must_record_ = false;
  }
  /// An adopted subscription is written with the first batch.
  write take_unstored();
  /// Forgets an adopted subscription that has not been written.
  void drop_adopted() {
    if (unstored_)
      subscription_.reset();
  }
  bool is_unstored() const { return subscription_ && unstored_; }

  /// For a deletion that does not keep the groups. `waiting` is the oldest long
  /// poll, or null. It subscribes again, so that it misses nothing of a
  /// recreated queue.
  write on_queue_deleted(const domain::pop* waiting, domain::time_us now);
  /// The entry at `index` has rewritten the subscription, or removed it if
  /// `changed` is none.
  write on_changed(const std::optional<domain::group_record>& changed,
                   uint64_t index, const domain::pop* waiting,
                   domain::time_us now);

private:
  std::optional<domain::queue_record> stored_queue() const;
  bool has_deleted_rows() const;
  domain::put_group to_effect();
  write restart(uint64_t since_index, const domain::pop* waiting,
                domain::time_us now);
  bool read_deleted_queue(domain::time_us now) const;

  const persistence::store& store_;
  domain::uuid tenant_;
  std::string queue_, group_;
  bool default_group_;
  std::optional<domain::group_record> subscription_;
  domain::queue_id deleted_queue_ = 0;
  bool keeps_groups_ = false; // that deletion does
  bool admitted_ = false;     // the default group has subscribed to a job queue
  bool must_record_ = false;  // it has yet to
  bool creating_ = false;
  bool unstored_ = false;
  domain::time_us former_until_ = 0; // see former_groups.hpp
};

} // namespace queen::actors
