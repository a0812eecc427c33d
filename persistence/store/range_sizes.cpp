#include "persistence/store/range_sizes.hpp"

#include <algorithm>

namespace queen::persistence {

// Scanning this much takes no longer than an estimate.
static constexpr uint64_t scan_bytes_max = 64 << 10;

uint64_t bytes_between(const store& source, std::string_view lower,
                       std::string_view upper) {
  const auto estimate = source.estimate(lower, upper);
  auto estimated = estimate ? estimate->total() : 0;
  if (estimated > scan_bytes_max)
    return estimated;
  uint64_t sum = 0;
  auto rows = source.scan(lower, upper);
  for (rows->seek(lower); rows->valid(); rows->next()) {
    sum += rows->key().size() + rows->value().size();
    if (estimate && sum > 4 * scan_bytes_max)
      return std::max(sum, estimated);
  }
  return sum;
}

uint64_t extrapolate_bytes(const store& source, std::string_view lower,
                           std::string_view upper, std::string_view sample_end,
                           uint64_t sample_bytes) {
  // Files are measured in blocks, so less than a few says nothing.
  constexpr uint64_t sampled_file_bytes_min = 16 << 10;
  const auto sample =
    source.estimate(lower, sample_end).value_or(size_estimate{});
  if (sample.file_bytes < sampled_file_bytes_min ||
      sample.total() >= sample_bytes)
    return std::max(sample_bytes, bytes_between(source, lower, upper));
  const auto expansion =
    static_cast<double>(sample_bytes - sample.memory_bytes) /
    static_cast<double>(sample.file_bytes);
  const auto rest =
    source.estimate(sample_end, upper).value_or(size_estimate{});
  return sample_bytes + rest.memory_bytes +
         static_cast<uint64_t>(expansion *
                               static_cast<double>(rest.file_bytes));
}

range_size size_of_range(const store& source, std::string_view lower,
                         std::string_view upper) {
  constexpr uint64_t counted_max = 10'000;
  range_size out;
  auto rows = source.scan(lower, upper);
  for (rows->seek(lower); rows->valid() && out.rows < counted_max;
       rows->next()) {
    ++out.rows;
    out.bytes += rows->key().size() + rows->value().size();
  }
  if (!rows->valid())
    return out;
  auto total = extrapolate_bytes(source, lower, upper, rows->key(), out.bytes);
  return {out.rows * total / std::max<uint64_t>(1, out.bytes), total};
}

} // namespace queen::persistence
