#include "actors/domain/ids.hpp"

#include <xxhash.h>

namespace queen::domain {

uuid default_tenant() {
  uuid id;
  id.bytes[15] = 1;
  return id;
}

uint64_t id_hash(std::string_view text) {
  return XXH3_64bits(text.data(), text.size());
}

} // namespace queen::domain
