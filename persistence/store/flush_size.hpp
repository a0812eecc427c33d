// A store that can predict what a flush would write. That may be far less than
// its rows take in memory, because a flush compresses, and drops erased rows.

#pragma once

#include "persistence/store/store.hpp"

namespace queen::persistence {

class flush_size {
public:
  virtual ~flush_size() = default;
  /// Takes about as much CPU time as the flush. Thread safe.
  virtual uint64_t flush_bytes() const = 0;
};

inline uint64_t flush_bytes_of(const store& rows) {
  const auto* predicting = dynamic_cast<const flush_size*>(&rows);
  return predicting ? predicting->flush_bytes() : rows.size().memtable_bytes;
}

} // namespace queen::persistence
