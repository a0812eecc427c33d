// Bounds the memory that the messages of a pop's or a fetch's response keep.

#pragma once

#include "actors/domain/resources/messages.hpp"

#include <span>

namespace queen::actors {

/// A small message takes ten times its size in a response. One request can ack
/// this many.
inline constexpr uint32_t response_messages_max = 25'000;

/// A message keeps its whole block in memory. If the blocks, which have
/// `block_bytes` in all, are much larger than the messages, this gives the
/// messages a copy of their own texts instead.
void release_large_blocks(std::span<domain::message_view> messages,
                          uint64_t block_bytes);

} // namespace queen::actors
