// Reserves response memory for replies on the thread that produced them, so
// that replies which do not fit never pile up behind the io thread. Thread
// safe.

#pragma once

#include "config/ensure.hpp"
#include "config/memory_budget.hpp"
#include "net/gateway/reply_size.hpp"

#include <map>

namespace queen::net {

class reply_budget {
public:
  using share = memory_budget::allocation;

  explicit reply_budget(std::shared_ptr<memory_budget> budget)
    : budget_(std::move(budget)) {}

  /// The number under which the actors reply to request `id`. It carries the
  /// request's policy, which spares small replies a lookup under a lock.
  static uint64_t ticket(uint64_t id, memory_policy policy) {
    ENSURE(id_of(id) == id);
    return id | static_cast<uint64_t>(policy) << policy_shift;
  }
  static uint64_t id_of(uint64_t ticket) {
    return ticket & ((uint64_t{1} << policy_shift) - 1);
  }
  static memory_policy policy_of(uint64_t ticket) {
    return static_cast<memory_policy>(ticket >> policy_shift);
  }

  /// Keeps `memory` for the next reply to a request that is repeated.
  void set_aside(uint64_t id, share memory) {
    const std::lock_guard lock{mutex_};
    set_aside_.insert_or_assign(id, std::move(memory));
  }

  /// The memory for a response of `bytes`; none if the reply has to wait.
  std::optional<share> reserve(uint64_t ticket, uint64_t bytes) {
    share memory;
    const auto policy = policy_of(ticket);
    if (policy == memory_policy::repeat) {
      const std::lock_guard lock{mutex_};
      if (auto entry = set_aside_.extract(id_of(ticket)))
        memory = std::move(entry.mapped());
    }
    if (memory_budget::reserve_response(budget_, memory, bytes))
      return memory;
    if (policy != memory_policy::send)
      return std::nullopt;
    memory_budget::charge_response(budget_, memory, bytes);
    return memory;
  }

private:
  static constexpr unsigned policy_shift = 62;

  std::shared_ptr<memory_budget> budget_;
  std::mutex mutex_;
  std::map<uint64_t, share> set_aside_;
};

} // namespace queen::net
