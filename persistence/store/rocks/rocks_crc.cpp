// Debian's RocksDB computes CRC-32C without SSE 4.2, for every byte of every
// file and every blob that it reads. The linker redirects the calls of the
// static library here (persistence/CMakeLists.txt).

#ifdef QUEEN_ROCKS_CRC_SYMBOL

#include <nmmintrin.h>

#include <cstdint>
#include <cstring>

namespace queen::persistence {

uint32_t extend_crc_portably(uint32_t crc, const char* bytes,
                             size_t size) asm("__real_" QUEEN_ROCKS_CRC_SYMBOL);
uint32_t extend_crc(uint32_t crc, const char* bytes,
                    size_t size) asm("__wrap_" QUEEN_ROCKS_CRC_SYMBOL);

namespace {

[[gnu::target("sse4.2")]] uint32_t
extend_crc_with_sse(uint32_t crc, const char* bytes, size_t size) {
  uint64_t state = ~crc;
  for (uint64_t word = 0; size >= sizeof word;
       bytes += sizeof word, size -= sizeof word) {
    std::memcpy(&word, bytes, sizeof word);
    state = _mm_crc32_u64(state, word);
  }
  crc = static_cast<uint32_t>(state);
  for (size_t i = 0; i < size; ++i)
    crc = _mm_crc32_u8(crc, static_cast<uint8_t>(bytes[i]));
  return ~crc;
}

} // namespace

uint32_t extend_crc(uint32_t crc, const char* bytes, size_t size) {
  return __builtin_cpu_supports("sse4.2")
           ? extend_crc_with_sse(crc, bytes, size)
           : extend_crc_portably(crc, bytes, size);
}

} // namespace queen::persistence

#endif
