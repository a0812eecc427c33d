// Parses timer operations and writes their results, for the timer routes and
// the transaction route.

#pragma once

#include "actors/domain/replies.hpp"
#include "net/api/kv/operations.hpp"

namespace queen::net {

/// Why a list of timer operations is invalid.
struct timer_error {
  enum class kind : uint8_t { malformed, name_too_long, too_large };
  kind category = kind::malformed;
  std::string reason; // the reason code in the response
  std::string detail;
};

/// Reads the operations in the array `name`. All elements must be objects. An
/// excessive delay or payload only marks the operation: the route decides
/// whether that is an error or a rollback.
std::optional<timer_error>
read_timer_ops(const json_values& elements, std::string_view name,
               const limits& bounds, const request_context& request,
               id_source& ids, std::vector<domain::timer_op>& out);

/// Writes the members of one result into an open object.
void write_timer_result(json_writer& out, const domain::timer_op& operation,
                        const domain::timer_result& result);
/// The same without the members that echo the operation.
void write_short_timer_result(json_writer& out,
                              const domain::timer_result& result);

} // namespace queen::net
