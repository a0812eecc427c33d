// Actors that nobody lists otherwise, since each is for one call at a time.

#pragma once

#include <caf/actor.hpp>
#include <caf/actor_cast.hpp>

#include <algorithm>
#include <cstdint>
#include <vector>

namespace queen::actors {

class spawned {
public:
  /// Rare: they are used again.
  template <class Handle>
  void add(const Handle& who) {
    if (all_.size() >= look_at_)
      forget_ended();
    all_.push_back({++last_, caf::actor_cast<caf::weak_actor_ptr>(who)});
  }

  /// Those with a number above `after`, in order, until `visit` says false.
  template <class Visitor>
  void each(uint64_t after, Visitor visit) const {
    auto one = std::upper_bound(
      all_.begin(), all_.end(), after,
      [](uint64_t number, auto& known) { return number < known.number; });
    for (; one != all_.end(); ++one)
      if (auto who = one->who.lock();
          who && !visit(one->number, caf::actor_cast<caf::actor>(who)))
        return;
  }
  bool contains(const caf::actor_addr& who) const {
    return std::any_of(all_.begin(), all_.end(), [&](auto& one) {
      return one.who.get()->aid == who.id();
    });
  }
  size_t count() const {
    return static_cast<size_t>(
      std::count_if(all_.begin(), all_.end(),
                    [](auto& one) { return one.who.lock() != nullptr; }));
  }

private:
  // So seldom that it costs nothing for each.
  void forget_ended() {
    std::erase_if(all_, [](auto& one) { return one.who.lock() == nullptr; });
    look_at_ = std::max(look_at_min, 2 * all_.size());
  }

  struct known {
    uint64_t number = 0;
    caf::weak_actor_ptr who;
  };
  static constexpr size_t look_at_min = 64;
  std::vector<known> all_;
  size_t look_at_ = look_at_min;
  uint64_t last_ = 0;
};

} // namespace queen::actors
