// The loaded actors of a Raft group in the order of their last use. It picks
// the actors to evict when the node is over its budget, and finds idle ones
// without visiting the others. Used only by the tenant group's actor.

#pragma once

#include "actors/protocol/actor_budget.hpp"

#include <chrono>
#include <list>
#include <memory>
#include <utility>

namespace queen::actors {

/// An actor is idle after this many sweep periods without use.
inline constexpr int64_t idle_periods = 4;
/// Idle actors are woken in slices, because unloading them all at once would
/// delay every request behind them.
inline constexpr size_t sweep_slice_size = 256;
inline constexpr std::chrono::microseconds sweep_slice_pause{5000};

template <class Handle>
class recency_list {
  struct entry {
    Handle actor;
    int64_t period = 0;    // of its last use or wakeup
    bool evicting = false; // which of the two lists holds it
  };
  using position = typename std::list<entry>::iterator;

public:
  /// Keeps an actor listed. Must not outlive the list.
  class listing {
  public:
    listing() = default;
    listing(listing&& other) noexcept
      : list_(std::exchange(other.list_, nullptr)), position_(other.position_) {
    }
    listing& operator=(listing&& other) noexcept {
      std::swap(list_, other.list_);
      std::swap(position_, other.position_);
      return *this;
    }
    ~listing() {
      if (list_)
        list_->remove(position_);
    }
    /// Makes it the most recently used actor.
    void touch() const { list_->move_to_back(position_, false); }

  private:
    friend recency_list;
    listing(recency_list* list, position where)
      : list_(list), position_(where) {}
    recency_list* list_ = nullptr;
    position position_{};
  };

  /// Without a budget, actors leave only when they are idle.
  explicit recency_list(
    std::shared_ptr<actor_budget> budget = std::make_shared<actor_budget>())
    : budget_(std::move(budget)) {}
  recency_list(const recency_list&) = delete;
  recency_list& operator=(const recency_list&) = delete;

  listing add(Handle actor) {
    ++budget_->actors;
    if (spare_.empty())
      spare_.emplace_back();
    const auto added = spare_.begin();
    *added = {std::move(actor), period_, false};
    resident_.splice(resident_.end(), spare_, added);
    return {this, added};
  }
  Handle next_victim() const {
    return resident_.empty() ? Handle{} : resident_.front().actor;
  }

  /// Calls `evict` with the least recently used actors while over budget. They
  /// stop counting at once, so that none is evicted for the same excess twice,
  /// and count again if they are used before they have left.
  template <class Evict>
  void enforce_budget(Evict evict) {
    for (size_t i = 0; i < evictions_max && over_budget(); ++i) {
      const auto victim = resident_.front().actor;
      move_to_back(resident_.begin(), true);
      evict(victim); // may destroy its listing
    }
  }

  void begin_period() { ++period_; }
  /// Calls `wake` with a slice of the actors that have been idle, and with each
  /// again after another idle time. Returns true if there are no more.
  template <class Wake>
  bool wake_idle(Wake wake) {
    size_t woken = 0;
    for (auto* entries : {&resident_, &evicting_})
      while (!entries->empty() &&
             entries->front().period + idle_periods < period_) {
        if (woken++ == sweep_slice_size)
          return false;
        wake(entries->front().actor);
        move_to_back(entries->begin(), entries->front().evicting);
      }
    return true;
  }

private:
  // More than the one actor that a load adds, so that an excess shrinks.
  static constexpr size_t evictions_max = 4;

  bool over_budget() const {
    return resident_.size() > budget_->group_share &&
           budget_->actors.load(std::memory_order_relaxed) >
             budget_->actors_max;
  }
  std::list<entry>& list_of(bool evicting) {
    return evicting ? evicting_ : resident_;
  }
  void move_to_back(position moved, bool evicting) {
    if (evicting && !moved->evicting)
      --budget_->actors;
    if (!evicting && moved->evicting)
      ++budget_->actors;
    auto& target = list_of(evicting);
    target.splice(target.end(), list_of(moved->evicting), moved);
    moved->evicting = evicting;
    moved->period = period_;
  }
  void remove(position removed) {
    if (!removed->evicting)
      --budget_->actors;
    spare_.clear();
    spare_.splice(spare_.end(), list_of(removed->evicting), removed);
  }

  std::shared_ptr<actor_budget> budget_;
  std::list<entry> resident_, evicting_; // oldest first
  std::list<entry> spare_; // the last removed node, for the next `add`
  int64_t period_ = 0;
};

} // namespace queen::actors
