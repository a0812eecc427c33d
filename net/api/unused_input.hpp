// Refuses a request that contains something which its route would ignore.
// Parsers need no lists of names: reading a parameter or member marks it.

#pragma once

#include "net/api/route.hpp"

namespace queen::net {

/// Call after the route's parser has returned `parsed`. Errors: bad_request for
/// a query parameter, body member or `Queen-` header that had no effect, and
/// for an empty query parameter.
result<void> check_all_used(const route& target, const request_context& request,
                            const parsed_request& parsed);

} // namespace queen::net
