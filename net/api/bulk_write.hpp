// The check for requests that change many messages. Other routes ignore what
// they do not understand, but here an ignored filter would widen the write.

#pragma once

#include "net/api/request_context.hpp"

#include <initializer_list>

namespace queen::net {

/// Call after the handler has read the request. Errors: bad_request for a
/// parameter or member that it has not read, and for one of `filters` that is
/// null in the body or empty in the query.
result<void>
check_bulk_write(const request_context& request,
                 std::initializer_list<std::string_view> filters = {});

/// Whether one of `names` is null in the body, which the handler has read.
bool has_null(const request_context& request,
              std::initializer_list<std::string_view> names);

/// Adds `warnings` to a successful response, whose body is a non-empty object.
http_response with_warning(http_response response, std::string_view warning);

} // namespace queen::net
