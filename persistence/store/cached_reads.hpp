// A store that can look up a row without searching its files.

#pragma once

#include "persistence/store/store.hpp"

namespace queen::persistence {

enum class cache_result : uint8_t { found, absent, unknown };

class cached_reads {
public:
  virtual ~cached_reads() = default;
  /// Unless the row is unknown, the same as store::get_into. Thread safe.
  virtual cache_result get_cached(std::string_view key,
                                  row_buffer& out) const = 0;
};

} // namespace queen::persistence
