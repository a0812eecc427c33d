// Converts the HTTP requests that the broker suggests into shell commands.

#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace queen::ctl {

/// Quotes `text` as a single shell word.
std::string shell_quote(std::string_view text);

/// A queenctl command line. `words` are the command's name and its positional
/// arguments. `flags` are already quoted, each after a space.
std::string command_line(const std::vector<std::string>& words,
                         std::string_view flags = "");

/// Returns the queenctl command for this request, or a curl command if there is
/// none. `body` is JSON or empty.
std::string suggested_command(std::string_view method, std::string_view target,
                              std::string_view body,
                              std::string_view flags = "");

} // namespace queen::ctl
