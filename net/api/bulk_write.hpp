// The checks for requests that change many messages, where a filter that is
// missing by mistake would widen the write.

#pragma once

#include "net/api/request_context.hpp"

#include <initializer_list>

namespace queen::net {

/// Call after the handler has read the body. Errors: bad_request for one of
/// `names` that is null, "" or {}. Format level 10 accepts those.
result<void> check_stated(const request_context& request,
                          std::initializer_list<std::string_view> names);

// -- format level 10 ----------------------------------------------------------

/// Call after the handler has read the request. Errors: bad_request for a
/// parameter or member that it has not read, and for one of `filters` that is
/// null in the body or empty in the query. At a higher level, `check_all_used`
/// and `check_stated` cover both.
result<void>
check_bulk_write(const request_context& request,
                 std::initializer_list<std::string_view> filters = {});

/// Whether one of `names` is null in the body, which the handler has read.
bool has_null(const request_context& request,
              std::initializer_list<std::string_view> names);

/// Adds `warnings` to a successful response, whose body is a non-empty object.
http_response with_warning(http_response response, std::string_view warning);

} // namespace queen::net
