// A key with its hash, which is computed once for the buffer, the caches and
// the filter.

#pragma once

#include <xxhash.h>

#include <concepts>
#include <cstdint>
#include <string_view>

namespace queen::persistence {

struct hashed_key {
  template <std::convertible_to<std::string_view> Text>
  hashed_key(const Text& key)
    : bytes(key), hash(XXH3_64bits(bytes.data(), bytes.size())) {}
  hashed_key(std::string_view key, uint64_t known_hash)
    : bytes(key), hash(known_hash) {}

  std::string_view bytes;
  uint64_t hash;
};

} // namespace queen::persistence
