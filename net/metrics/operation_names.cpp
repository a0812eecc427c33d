#include "net/metrics/operation_names.hpp"

namespace queen::net {

std::string_view name_of(domain::kv_op_kind kind) {
  for (const auto& [name, candidate] : kv_op_names)
    if (candidate == kind)
      return name;
  return "";
}

std::string_view name_of(domain::lock_kind kind) {
  for (const auto& [name, candidate] : lock_op_names)
    if (candidate == kind)
      return name;
  return "";
}

std::string_view to_string(domain::abort_reason reason) {
  using domain::abort_reason;
  switch (reason) {
  case abort_reason::none:
    return "";
  case abort_reason::rejected_ack:
    return "rejected_ack";
  case abort_reason::duplicate:
    return "duplicate";
  case abort_reason::kv_precondition:
    return "kv_precondition";
  case abort_reason::timer_horizon_exceeded:
    return "timer_horizon_exceeded";
  case abort_reason::payload_too_large:
    return "payload_too_large";
  case abort_reason::too_large:
    return "too_large";
  case abort_reason::name_too_long:
    return "name_too_long";
  case abort_reason::internal:
    return "internal";
  case abort_reason::queue_full:
    return "queue_full";
  case abort_reason::timer_conflict:
    return "timer_conflict";
  }
  return "internal";
}

} // namespace queen::net
