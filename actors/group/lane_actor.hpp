// An actor that knows its lane, and tells whoever schedules it
// (net/worker_pool.hpp).

#pragma once

#include <caf/typed_event_based_actor.hpp>

#include <functional>
#include <utility>

namespace queen::actors {

class on_lane {
public:
  explicit on_lane(size_t lane) : lane_(lane) {}
  virtual ~on_lane() = default;
  size_t lane() const { return lane_; }

private:
  size_t lane_;
};

template <class Handle>
class lane_actor : public Handle::base, public on_lane {
public:
  using behavior_type = typename Handle::behavior_type;
  using body = std::function<behavior_type(typename Handle::pointer)>;

  lane_actor(caf::actor_config& config, size_t lane, body begin)
    : Handle::base(config), on_lane(lane), begin_(std::move(begin)) {}

protected:
  // What the body has captured must not stay for as long as a handle does.
  behavior_type make_behavior() override {
    return std::exchange(begin_, nullptr)(this);
  }

private:
  body begin_;
};

} // namespace queen::actors
