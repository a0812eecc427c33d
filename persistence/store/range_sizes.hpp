// Sizes of key ranges, without reading all of their rows.

#pragma once

#include "persistence/store/store.hpp"

namespace queen::persistence {

/// Bytes of keys and values in [lower, upper): exact for a small range,
/// otherwise an estimate.
uint64_t bytes_between(const store& source, std::string_view lower,
                       std::string_view upper);

/// Estimates the uncompressed bytes in [lower, upper), given that the rows in
/// [lower, sample_end) have `sample_bytes`.
uint64_t extrapolate_bytes(const store& source, std::string_view lower,
                           std::string_view upper, std::string_view sample_end,
                           uint64_t sample_bytes);

struct range_size {
  uint64_t rows = 0, bytes = 0;
};
/// Also counts the rows. For a large range the count is extrapolated from the
/// size of the first rows.
range_size size_of_range(const store& source, std::string_view lower,
                         std::string_view upper);

} // namespace queen::persistence
