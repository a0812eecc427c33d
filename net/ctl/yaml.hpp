// Converts between YAML and JSON values.

#pragma once

#include "net/sdk/cpp/json.hpp"

#include <string>
#include <vector>

namespace queen::ctl {

/// Parses every document of `text`, which may also be JSON. Throws
/// `command_error` with the line of a syntax error.
std::vector<client::json> read_yaml(const std::string& text,
                                    const std::string& name);
/// The result ends with a newline.
std::string write_yaml(const client::json_value& value);

} // namespace queen::ctl
