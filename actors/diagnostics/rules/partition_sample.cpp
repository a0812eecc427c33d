#include "actors/diagnostics/rules/partition_sample.hpp"

#include "config/ensure.hpp"

#include <algorithm>

namespace queen::actors::diagnostics {

namespace {

constexpr size_t sampled_ranges = 16;

domain::partition_id partition_at(const persistence::cursor& rows) {
  domain::queue_id queue = 0;
  domain::partition_id partition = 0;
  const bool parsed =
    domain::key::parse_partition(rows.key(), queue, partition);
  ENSURE(parsed);
  return partition;
}

/// Advances by at most `limit` rows, and returns by how many.
size_t skip_rows(persistence::cursor& rows, size_t limit) {
  size_t skipped = 0;
  for (; skipped < limit && rows.valid(); ++skipped)
    rows.next();
  return skipped;
}

} // namespace

std::vector<queries::partition_range>
sample_partitions(const persistence::store& store, domain::queue_id queue,
                  size_t limit) {
  const auto prefix = domain::key::partitions_of(queue);
  const auto end = domain::key::prefix_end(prefix);
  const auto rows = store.scan(prefix, end);
  rows->seek(prefix);
  const auto oldest = rows->valid() ? partition_at(*rows) : 0;
  skip_rows(*rows, limit);
  if (!rows->valid() || limit < sampled_ranges)
    return {{0, limit}};

  const auto range_size = limit / sampled_ranges;
  auto last_start = oldest;
  rows->seek_for_prev(end);
  for (size_t i = 0; i < range_size && rows->valid(); ++i, rows->prev())
    last_start = std::max(oldest, partition_at(*rows));

  std::vector<queries::partition_range> out;
  auto unvisited = oldest;
  for (size_t i = 0; i < sampled_ranges; ++i) {
    const auto start = std::max(unvisited, oldest + (last_start - oldest) * i /
                                                      (sampled_ranges - 1));
    rows->seek(domain::key::partition(queue, start));
    out.push_back({start, skip_rows(*rows, range_size)});
    if (!rows->valid())
      break;
    unvisited = partition_at(*rows);
  }
  return out;
}

} // namespace queen::actors::diagnostics
