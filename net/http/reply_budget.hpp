// Reserves response memory for engine replies on the thread that produced them,
// so that replies which do not fit never pile up behind the io thread. Thread
// safe.

#pragma once

#include "actors/admission/request_room.hpp"
#include "net/http/reply_size.hpp"

#include <map>

namespace queen::net {

class reply_budget {
public:
  using share = actors::request_room::share;

  explicit reply_budget(std::shared_ptr<actors::request_room> room)
    : room_(std::move(room)) {}

  /// The number under which the engine replies to call `id`. It carries the
  /// call's policy, which spares small replies a lookup under a lock.
  static uint64_t ticket(uint64_t id, when_memory_is_short policy) {
    return id | static_cast<uint64_t>(policy) << policy_shift;
  }
  static uint64_t id_of(uint64_t ticket) {
    return ticket & ((uint64_t{1} << policy_shift) - 1);
  }
  static when_memory_is_short policy_of(uint64_t ticket) {
    return static_cast<when_memory_is_short>(ticket >> policy_shift);
  }

  /// Keeps `memory` for the next reply of a call that is repeated.
  void set_aside(uint64_t id, share memory) {
    const std::lock_guard lock{mutex_};
    set_aside_.insert_or_assign(id, std::move(memory));
  }

  /// The memory for a response of `bytes`; none if the reply has to wait.
  std::optional<share> reserve(uint64_t ticket, uint64_t bytes) {
    share memory;
    const auto policy = policy_of(ticket);
    if (policy == when_memory_is_short::repeat) {
      const std::lock_guard lock{mutex_};
      if (auto entry = set_aside_.extract(id_of(ticket)))
        memory = std::move(entry.mapped());
    }
    if (actors::request_room::reserve_response(room_, memory, bytes))
      return memory;
    if (policy != when_memory_is_short::send)
      return std::nullopt;
    actors::request_room::keep(room_, memory, bytes);
    return memory;
  }

private:
  static constexpr unsigned policy_shift = 62;

  std::shared_ptr<actors::request_room> room_;
  std::mutex mutex_;
  std::map<uint64_t, share> set_aside_;
};

} // namespace queen::net
