#include "actors/domain/operations.hpp"

#include "config/ensure.hpp"

#include <algorithm>
#include <utility>

namespace queen::domain {

bool grows(const transaction& request) {
  if (!request.removed.empty()) // a purge frees more than its dedup mark takes
    return request.is_replay();
  auto writes = [](const kv_op& op) {
    return op.kind == kv_op_kind::put || op.kind == kv_op_kind::put_if_absent ||
           op.kind == kv_op_kind::incr ||
           (op.lock && op.lock->kind == lock_kind::acquire);
  };
  auto schedules = [](const timer_op& op) {
    return op.kind != timer_op_kind::cancel;
  };
  return !request.pushes.empty() ||
         std::any_of(request.kv.begin(), request.kv.end(), writes) ||
         std::any_of(request.timers.begin(), request.timers.end(), schedules);
}

bool grows(const command& request) {
  return std::visit(
    []<class T>(const T& operation_value) {
      if constexpr (operation<T>::grows == extent::partly)
        return grows(operation_value);
      else
        return operation<T>::grows == extent::yes;
    },
    request);
}

bool can_wait(const command& value) {
  return std::visit(
    [](const auto& typed) {
      return requires {
        typed.wait_ms();
      };
    },
    value);
}

uint32_t max_wait_ms(const command& value) {
  return std::visit(
    [](const auto& typed) -> uint32_t {
      if constexpr (requires { typed.wait_ms(); })
        return typed.wait_ms();
      else
        return 0;
    },
    value);
}

command with_wait_ms(command value, uint32_t ms) {
  ENSURE(can_wait(value));
  std::visit(
    [&](auto& typed) {
      if constexpr (requires { typed.wait_ms(); })
        typed.set_wait_ms(ms);
    },
    value);
  return value;
}

const pop* pop_of(const command& value) {
  return std::visit(
    [](const auto& typed) -> const pop* {
      if constexpr (requires { typed.pop_part(); })
        return typed.pop_part();
      else
        return nullptr;
    },
    value);
}

const pop_reply* pop_reply_of(const reply& value) {
  if (auto steps = std::get_if<steps_reply>(&value))
    return steps->next ? std::get_if<pop_reply>(&*steps->next) : nullptr;
  return std::get_if<pop_reply>(&value);
}

pop_reply* pop_reply_of(reply& value) {
  return const_cast<pop_reply*>(pop_reply_of(std::as_const(value)));
}

} // namespace queen::domain
