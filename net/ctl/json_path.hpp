// JSONPath templates in kubectl's syntax: {.queues[*].name}, {range
// .queues[*]}{.name}{"\t"}{.pending}{"
// "}{end}, {.queues[?(@.pending > 100)].name}. Text without braces is one
// expression.

#pragma once

#include "net/sdk/cpp/json.hpp"

#include <string>
#include <string_view>

namespace queen::ctl {

/// Returns the syntax error in `expression`, or "" if it is valid.
std::string json_path_error(std::string_view expression);
/// Returns the matches separated by spaces. Strings are not quoted.
std::string apply_json_path(std::string_view expression,
                            const client::json_value& root);

} // namespace queen::ctl
