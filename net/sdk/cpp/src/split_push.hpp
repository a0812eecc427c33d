// Sends a push that exceeds the broker's limits, or has delayed items, in
// several requests.

#pragma once

#include "net/sdk/cpp/src/wire.hpp"

namespace queen::sdk {

class client_core;

/// What the broker accepts in one request by default, less a margin for the
/// envelope.
inline constexpr size_t push_items_max = 25'000, push_bytes_max = 60U << 20U;

bool needs_several_requests(const queue& target,
                            const std::vector<new_message>& items);

/// Validates every item, then sends one request at a time, with the plain items
/// first. Stops at the first failure, so that no partition has a gap. Throws
/// `push_error` unless that was the first request.
std::vector<push_result> push_in_parts(client_core& core, const queue& target,
                                       const std::vector<new_message>& items);

} // namespace queen::sdk
