// Which members of a request body are parsed further, as `operations.def`
// declares. All other members, such as payloads, stay text.

#pragma once

#include <string_view>

namespace queen::domain {

bool is_request_structure(std::string_view name);

} // namespace queen::domain
