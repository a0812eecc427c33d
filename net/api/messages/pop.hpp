// What the pop routes share with other resources.

#pragma once

#include "config/json/json_writer.hpp"
#include "net/api/request_context.hpp"

#include <string_view>

namespace queen::net {

/// Reads a pop from the request's path, query and headers.
result<domain::pop> read_pop(const request_context& request,
                             const limits& bounds, id_source& ids);

/// Writes the response to a pop that has messages. `conflict` means that the
/// request's conflation differs from the group's.
void write_batch(json_writer& out, const domain::pop& command,
                 const domain::pop_reply& reply, bool conflict);
/// The error body of a pop also has `success` and `messages`.
void write_pop_error(json_writer& out, const error& failure);

/// The `state` of a partition in responses.
std::string_view hold_name(domain::hold_reason reason);

} // namespace queen::net
