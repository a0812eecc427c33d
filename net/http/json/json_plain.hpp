// The skip over the bytes of a JSON string that need no look: printable ASCII,
// no quote, no backslash. Nearly all of a request and of an answer passes here.

#pragma once

#include <bit>
#include <cstdint>
#include <cstring>

namespace queen::net {

inline bool is_plain(unsigned char c) {
  return c >= 0x20 && c < 0x80 && c != '"' && c != '\\';
}

/// How many bytes from `at` are plain.
inline size_t plain_prefix(const char* at, const char* end) {
  // Sixteen at a time: with every vector instruction set, and without one.
  using block = signed char __attribute__((vector_size(16)));
  const char* start = at;
  for (; end - at >= 16; at += 16) {
    block bytes;
    std::memcpy(&bytes, at, sizeof bytes);
    // Bytes from 0x80 on are negative, so they are below a space, too.
    auto odd = (bytes < ' ') | (bytes == '"') | (bytes == '\\');
#ifdef __SSE2__
    using chars = char __attribute__((vector_size(16)));
    if (unsigned bits = __builtin_ia32_pmovmskb128(std::bit_cast<chars>(odd)))
      return static_cast<size_t>(at - start + std::countr_zero(bits));
#else
    uint64_t halves[2];
    std::memcpy(halves, &odd, sizeof halves);
    if (halves[0] | halves[1])
      break;
#endif
  }
  while (at < end && is_plain(static_cast<unsigned char>(*at)))
    ++at;
  return static_cast<size_t>(at - start);
}

} // namespace queen::net
