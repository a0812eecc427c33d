#include "config/memory_budget.hpp"

#include <algorithm>

namespace queen {

memory_budget::allocation&
memory_budget::allocation::operator=(allocation&& other) noexcept {
  if (this != &other) {
    release();
    budget_ = std::move(other.budget_);
    bytes_ = std::exchange(other.bytes_, 0);
    stage_ = other.stage_;
  }
  return *this;
}

void memory_budget::allocation::release() {
  auto budget = std::exchange(budget_, nullptr);
  if (!budget)
    return;
  std::lock_guard lock{budget->mutex_};
  budget->bytes_[static_cast<size_t>(stage_)] -= std::exchange(bytes_, 0);
  if (!budget->callbacks_.empty() &&
      std::exchange(budget->had_rejection_, false))
    for (auto& [owner, callback] : budget->callbacks_)
      callback();
}

bool memory_budget::responses_exhausted() const {
  std::lock_guard lock{mutex_};
  return bytes(stage::unsent) >= capacity_ ||
         bytes(stage::deferred) >= capacity_;
}

bool memory_budget::under_response_pressure() const {
  const std::lock_guard lock{mutex_};
  return bytes(stage::unsent) >= capacity_ || bytes(stage::deferred) > 0;
}

bool memory_budget::reserve_response(
  const std::shared_ptr<memory_budget>& budget, allocation& reservation,
  uint64_t bytes) {
  if (bytes <= small_response_bytes)
    return true;
  const std::lock_guard lock{budget->mutex_};
  const auto own = reservation.stage_ == stage::unsent ? reservation.bytes_ : 0;
  const auto others = budget->bytes(stage::unsent) - own;
  const auto limit = budget->capacity_ / 4 * 3;
  if (bytes > own && others > limit / 4 && others + bytes > limit)
    return false;
  budget->move(budget, reservation, stage::unsent, bytes);
  return true;
}

void memory_budget::defer_response(const std::shared_ptr<memory_budget>& budget,
                                   allocation& reservation, uint64_t bytes) {
  const std::lock_guard lock{budget->mutex_};
  budget->move(budget, reservation, stage::deferred,
               std::max<uint64_t>(bytes, 1));
}

uint64_t memory_budget::used() const {
  std::lock_guard lock{mutex_};
  return bytes(stage::arriving) + bytes(stage::complete);
}

void memory_budget::on_release(const void* owner,
                               std::function<void()> callback) {
  std::lock_guard lock{mutex_};
  if (callback)
    callbacks_[owner] = std::move(callback);
  else
    callbacks_.erase(owner);
}

void memory_budget::move(const std::shared_ptr<memory_budget>& self,
                         allocation& reservation, stage to, uint64_t bytes) {
  bytes_[static_cast<size_t>(reservation.stage_)] -= reservation.bytes_;
  bytes_[static_cast<size_t>(to)] += bytes;
  reservation.budget_ = self;
  reservation.bytes_ = bytes;
  reservation.stage_ = to;
}

bool memory_budget::reserve_partial(
  const std::shared_ptr<memory_budget>& budget, allocation& reservation,
  uint64_t bytes) {
  std::lock_guard lock{budget->mutex_};
  auto others = budget->bytes(stage::arriving) - reservation.bytes_;
  if (others > 0 && others + bytes > budget->arriving_max()) {
    budget->had_rejection_ = true;
    return false;
  }
  budget->move(budget, reservation, stage::arriving, bytes);
  return true;
}

bool memory_budget::reserve_request(
  const std::shared_ptr<memory_budget>& budget, allocation& reservation,
  uint64_t bytes) {
  std::lock_guard lock{budget->mutex_};
  auto arriving = budget->bytes(stage::arriving) - reservation.bytes_;
  auto entered = budget->bytes(stage::complete);
  auto taken = entered + std::min(arriving, budget->arriving_max());
  // Long polls keep a little memory, and must not starve a large request.
  const bool is_nearly_idle = entered <= budget->capacity_ / 16;
  if (!is_nearly_idle && taken + bytes > budget->capacity_) {
    budget->had_rejection_ = true;
    return false;
  }
  budget->move(budget, reservation, stage::complete, bytes);
  return true;
}

void memory_budget::shrink(allocation& reservation, uint64_t bytes) {
  if (reservation.bytes_ <= bytes)
    return;
  const auto budget = reservation.budget_;
  const std::lock_guard lock{budget->mutex_};
  budget->move(budget, reservation, reservation.stage_, bytes);
  if (std::exchange(budget->had_rejection_, false))
    for (auto& [owner, callback] : budget->callbacks_)
      callback();
}

void memory_budget::charge_response(
  const std::shared_ptr<memory_budget>& budget, allocation& reservation,
  uint64_t bytes) {
  std::lock_guard lock{budget->mutex_};
  budget->move(budget, reservation, stage::unsent, bytes);
}

} // namespace queen
