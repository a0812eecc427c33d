// Fast scan over the bytes of a JSON string that need no escaping: printable
// ASCII except quote and backslash. Most bytes of requests and responses take
// this path.

#pragma once

#include <bit>
#include <cstdint>
#include <cstring>

namespace queen {

inline bool is_plain(unsigned char c) {
  return c >= 0x20 && c < 0x80 && c != '"' && c != '\\';
}

/// Returns the number of plain bytes at the start of the range.
inline size_t plain_prefix(const char* cursor, const char* end) {
  // Sixteen bytes at a time. GCC's vector extension works on every target.
  using block = signed char __attribute__((vector_size(16)));
  const char* start = cursor;
  for (; end - cursor >= 16; cursor += 16) {
    block bytes;
    std::memcpy(&bytes, cursor, sizeof bytes);
    // Bytes from 0x80 are negative, so they also compare below a space.
    auto special = (bytes < ' ') | (bytes == '"') | (bytes == '\\');
#ifdef __SSE2__
    using chars = char __attribute__((vector_size(16)));
    if (unsigned bits =
          __builtin_ia32_pmovmskb128(std::bit_cast<chars>(special)))
      return static_cast<size_t>(cursor - start + std::countr_zero(bits));
#else
    uint64_t halves[2];
    std::memcpy(halves, &special, sizeof halves);
    if (halves[0] | halves[1])
      break;
#endif
  }
  while (cursor < end && is_plain(static_cast<unsigned char>(*cursor)))
    ++cursor;
  return static_cast<size_t>(cursor - start);
}

} // namespace queen
