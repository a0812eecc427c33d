// The limits on what one request may contain, over all of its steps. A parser
// counts a list before it allocates the list's items, because an item takes far
// more memory than its text.

#pragma once

#include "config/error.hpp"

#include <cstdint>

namespace queen::net {

struct request_context;
struct limits;

/// Pushed messages, acks and timer operations together. Each may have a
/// partition of its own, as every job does.
inline constexpr size_t request_items_max = 25'000;
/// Each of them may have to be created.
inline constexpr size_t request_queues_max = 1'024;
/// Different ones in `requiredLeases`. Each may hold 64 partitions.
inline constexpr size_t request_leases_max = 1'024;

/// Keeps a request from reaching the other limits all at once. A larger limit
/// on the body raises it.
inline constexpr uint64_t request_weight_max = 64 << 20;

/// What the parser has counted so far.
struct request_size {
  size_t items = 0, required_leases = 0;
  uint64_t decoded_bytes = 0;
};

// These add to the request's size. Errors: payload_too_large.
result<void> count_items(const request_context& request, size_t count);
result<void> count_required_lease(const request_context& request);
/// For data that the parser has decompressed or decoded.
result<void> count_decoded_bytes(const request_context& request,
                                 const limits& bounds, uint64_t bytes);

/// What is known only once a request is parsed.
struct request_totals {
  size_t queues = 0, required_leases = 0; // different ones
  uint64_t weight = 0;                    // see command_footprint
};
/// Errors: payload_too_large.
result<void> check_totals(const request_context& request, const limits& bounds,
                          const request_totals& totals);

} // namespace queen::net
