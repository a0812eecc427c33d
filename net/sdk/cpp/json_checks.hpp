// Predicates on JSON values and text.

#pragma once

#include "net/sdk/cpp/json.hpp"

namespace queen::client {

/// Also true for a number that is stored as text.
bool is_number(const json_value& value);
bool is_utf8(std::string_view text);

} // namespace queen::client
