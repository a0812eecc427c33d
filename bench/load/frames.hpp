// Encodes and decodes the binary request format, as a high-throughput client
// would, with client-generated message ids.

#pragma once

#include "bench/load/scenario.hpp"

namespace queen::bench {

/// A push of `count` messages to one partition that requests only counts in the
/// response.
void write_frames_push(std::string& body, std::string_view queue,
                       std::string_view partition, std::string_view payload,
                       uint64_t count);
/// A transaction: `head` is its JSON without pushes.
void write_frames_step(std::string& body, std::string_view head,
                       std::string_view queue, std::string_view partition,
                       std::string_view payload, uint64_t count);

/// Parses the response of a pop with `frames=true`. The ids point into `body`;
/// the partition id is valid until the next call.
popped read_frames(std::string_view body);

} // namespace queen::bench
