// Fetches memory into the CPU cache, so that its misses overlap.

#pragma once

#include <cstddef>

namespace queen {

/// A hint that reads nothing, so the memory may belong to another thread.
[[gnu::always_inline]] inline void prefetch_bytes(const void* start,
                                                  size_t bytes) {
  constexpr size_t line_bytes = 64;
  for (size_t offset = 0; start && offset < bytes; offset += line_bytes)
    __builtin_prefetch(static_cast<const char*>(start) + offset);
}

} // namespace queen
