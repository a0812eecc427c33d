// The names of KV and lock operations and of abort reasons, which requests,
// responses and metric labels share.

#pragma once

#include "actors/domain/replies.hpp"

namespace queen::net {

inline constexpr std::pair<std::string_view, domain::kv_op_kind> kv_op_names[] =
  {{"get", domain::kv_op_kind::get},
   {"getMany", domain::kv_op_kind::get_many},
   {"getPrefix", domain::kv_op_kind::get_prefix},
   {"put", domain::kv_op_kind::put},
   {"putIfAbsent", domain::kv_op_kind::put_if_absent},
   {"delete", domain::kv_op_kind::erase},
   {"incr", domain::kv_op_kind::incr},
   {"check", domain::kv_op_kind::check}};

inline constexpr std::pair<std::string_view, domain::lock_kind>
  lock_op_names[] = {{"acquire", domain::lock_kind::acquire},
                     {"renew", domain::lock_kind::renew},
                     {"release", domain::lock_kind::release},
                     {"get", domain::lock_kind::get}};

std::string_view name_of(domain::kv_op_kind kind);
std::string_view name_of(domain::lock_kind kind);

/// The name in responses: `rejected_ack`, `payload_too_large`, ...
std::string_view to_string(domain::abort_reason reason);

} // namespace queen::net
