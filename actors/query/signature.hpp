// Error signatures, which group dead letters by the kind of failure.

#pragma once

#include <string>
#include <string_view>

namespace queen::actors {

/// Replaces the parts of an error that vary between messages: ids become
/// `<id>`, dates `<date>` and integers `<n>`. The result is cut at 120
/// bytes.
std::string signature_of(std::string_view error);

} // namespace queen::actors
