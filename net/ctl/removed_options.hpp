// The queue options that had no effect, and that the broker now refuses.
// Exports, histories and outbox rows of releases up to 0.11.0 contain them.

#pragma once

#include "net/sdk/cpp/json_text.hpp"

#include <optional>
#include <string>

namespace queen::ctl {

/// The JSON text of a removed option's former default. Nothing for other names.
std::optional<std::string_view> removed_option_default(std::string_view name);

/// Returns the JSON object `options` without the removed ones. Any other text
/// is returned unchanged, for the broker to reject.
std::string without_removed_options(std::string_view options);

} // namespace queen::ctl
