#include "actors/consumer_group/subscription_tracker.hpp"

#include "actors/consumer_group/readers.hpp"
#include "actors/domain/former_groups.hpp"
#include "actors/domain/stored_rows.hpp"

#include <utility>

namespace queen::actors {

using former_groups::before_all;

subscription_tracker::subscription_tracker(const persistence::store& store,
                                           const domain::uuid& tenant,
                                           std::string queue, std::string group)
  : store_(store), tenant_(tenant), queue_(std::move(queue)),
    group_(std::move(group)),
    default_group_(group_ == domain::queue_mode_group) {}

bool subscription_tracker::default_group_paused() const {
  if (!default_group_ || has_deleted_rows())
    return false;
  auto stored = stored_subscription(store_, tenant_, queue_, group_);
  return stored && stored->paused;
}

subscription_tracker::write
subscription_tracker::load(const labels& queue_labels, bool queue_exists) {
  if (!has_deleted_rows())
    subscription_ = stored_subscription(store_, tenant_, queue_, group_);
  // Without a queue it may be about to be collected: see unused_subscriptions.
  // A paused one is not stored again, which would undo a deletion in flight.
  if (subscription_ && !awaits_first_pop(subscription_))
    return queue_exists || subscription_->paused ? write{} : to_effect();
  const auto from_seek =
    std::exchange(subscription_, labelled_subscription(store_, tenant_, queue_,
                                                       queue_labels, group_));
  unstored_ = true;
  if (subscription_ && from_seek)
    subscription_ = with_start_of(*from_seek, std::move(*subscription_));
  if (!subscription_ || !has_default_start(*subscription_) || !queue_exists)
    return std::nullopt;
  const auto queue = stored_queue();
  if (!queue || !queue->options.unordered)
    return std::nullopt;
  // This start depends on the other groups, so it is stored at once.
  subscription_ = resolve_start(store_, *queue, std::move(*subscription_));
  return to_effect();
}

std::optional<domain::queue_record> subscription_tracker::stored_queue() const {
  auto queue = domain::read_row<domain::queue_record>(
    store_, domain::key::queue(tenant_, queue_));
  return queue && queue->id == deleted_queue_ ? std::nullopt : queue;
}

bool subscription_tracker::has_deleted_rows() const {
  return deleted_queue_ != 0 && !keeps_groups_ &&
         store_.get(domain::key::queue_by_id(deleted_queue_));
}

result<void> subscription_tracker::admit(const domain::pop& pop) {
  if (subscription_ || admitted_ || creating_)
    return {};
  if (const auto queue = stored_queue())
    TRY(check_start(store_, *queue, pop));
  if (default_group_) {
    const auto stored = stored_subscription(store_, tenant_, queue_, group_);
    admitted_ = stored && !only_holds_pause(*stored);
    must_record_ = !admitted_;
  }
  return {};
}

domain::put_group subscription_tracker::create(const domain::pop& first,
                                               domain::time_us now) {
  creating_ = true;
  if (default_group_) {
    auto from_oldest = seek_subscription(queue_, group_);
    from_oldest.created_at = now;
    return {tenant_, std::move(from_oldest)};
  }
  subscription_ = first_subscription(first, queue_, now);
  if (const auto queue = stored_queue())
    subscription_ = resolve_start(store_, *queue, std::move(*subscription_));
  if (read_deleted_queue(now))
    subscription_->since_index = before_all;
  return to_effect();
}

void subscription_tracker::created(uint64_t index) {
  creating_ = must_record_ = false;
  if (subscription_ && subscription_->since_index == 0)
    subscription_->since_index = index;
}

void subscription_tracker::on_stored(const domain::group_record& stored) {
  if (subscription_ && subscription_->created_at == stored.created_at &&
      subscription_->since_index == 0)
    subscription_ = with_start_of(stored, std::move(*subscription_));
}

void subscription_tracker::rejected() {
  creating_ = must_record_ = false;
  subscription_.reset();
}

subscription_tracker::write subscription_tracker::take_unstored() {
  if (subscription_ && std::exchange(unstored_, false))
    return domain::put_group{tenant_, *subscription_};
  return std::nullopt;
}

subscription_tracker::write
subscription_tracker::on_queue_deleted(const domain::pop* waiting,
                                       domain::time_us now) {
  if (subscription_)
    former_until_ = now + former_groups::retention_us;
  return default_group_ ? write{} : restart(before_all, waiting, now);
}

subscription_tracker::write subscription_tracker::on_changed(
  const std::optional<domain::group_record>& changed, uint64_t index,
  const domain::pop* waiting, domain::time_us now) {
  former_until_ = 0;
  admitted_ = false;
  if (default_group_ || creating_)
    return std::nullopt;
  if (!changed)
    return restart(index, waiting, now);
  if (awaits_first_pop(changed)) {
    if (!subscription_)
      return std::nullopt;
    // A seek has raced with the first pop, whose filter must not be lost.
    subscription_ = with_start_of(*changed, std::move(*subscription_));
    return to_effect();
  }
  subscription_ = changed;
  unstored_ = false;
  return std::nullopt;
}

domain::put_group subscription_tracker::to_effect() {
  former_until_ = 0;
  unstored_ = false;
  return {tenant_, *subscription_};
}

subscription_tracker::write
subscription_tracker::restart(uint64_t since_index, const domain::pop* waiting,
                              domain::time_us now) {
  if (waiting) {
    subscription_ = first_subscription(*waiting, queue_, now);
    // A deleted queue has no jobs, although its rows may still be stored.
    if (const auto queue = stored_queue(); queue && since_index != before_all)
      subscription_ = resolve_start(store_, *queue, std::move(*subscription_));
  } else if (!creating_) {
    // The store may still hold the old row, which is about to be deleted, so
    // whatever is loaded next must be written again.
    subscription_.reset();
    unstored_ = true;
    return std::nullopt;
  }
  subscription_->since_index = since_index;
  return to_effect();
}

// Unlike the time in memory, the stored mark outlives the actor and its leader.
bool subscription_tracker::read_deleted_queue(domain::time_us now) const {
  return now < former_until_ ||
         (has_deleted_rows() &&
          stored_subscription(store_, tenant_, queue_, group_)) ||
         former_groups::contains(store_, tenant_, queue_, group_, now);
}

} // namespace queen::actors
