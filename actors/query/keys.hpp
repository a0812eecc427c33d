// Paged listing of key/value state from committed rows.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors::queries {

struct namespace_size {
  std::string name;
  uint64_t keys = 0;
};
/// In byte order. Expired keys count until they are swept.
std::vector<namespace_size> namespaces_of(const persistence::store& store,
                                          const domain::uuid& tenant);

struct key_filter {
  std::string ns, prefix, after;
  size_t limit = 100;
  bool keys_only = false;
  bool include_expired = false;
};
struct key_page {
  struct row {
    std::string key;
    domain::kv_row stored; // the value is empty if it cannot be decrypted
    bool expired = false;
  };
  std::vector<row> rows;
  bool truncated = false; // more keys follow the last one
  uint64_t bytes = 0;     // of the values
};
key_page keys_of(const persistence::store& store, domain::time_us now,
                 const domain::uuid& tenant, const key_filter& filter);

} // namespace queen::actors::queries
