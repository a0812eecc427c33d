// Reads from the store how far a consumer group has consumed each partition of
// its queue.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/store/store.hpp"

#include <functional>

namespace queen::actors {

struct partition_progress {
  domain::partition_id id = 0;
  domain::partition_row row;
  std::optional<domain::cursor_record>
    cursor; // none: it has not read this partition
};

class progress_reader {
public:
  progress_reader(const persistence::store& store, std::string group)
    : store_(store), group_(std::move(group)) {}

  std::optional<domain::partition_id> find(domain::queue_id queue,
                                           const std::string& name) const;
  std::optional<partition_progress> read(domain::queue_id queue,
                                         domain::partition_id id) const;

  struct scan_result {
    domain::partition_id next = 0; // where to resume
    bool done = false;
  };
  /// Visits at most `rows_max` partitions in the order of their ids.
  scan_result
  scan(domain::queue_id queue, domain::partition_id from, int rows_max,
       const std::function<void(const partition_progress&)>& visit) const;
  /// The same for the partitions of one flow key, by name. Returns the name at
  /// which to resume, or none.
  std::optional<std::string>
  scan_key(domain::queue_id queue, const std::string& key,
           const std::string& separator, const std::string& from,
           size_t rows_max,
           const std::function<void(const partition_progress&)>& visit) const;

  using lease_visitor =
    std::function<void(domain::partition_id, const domain::cursor_record&)>;
  /// Visits the group's leases, live or not, among the next `rows_max` of the
  /// Raft group. Returns the key at which to resume, or none.
  std::optional<std::string> scan_leases(domain::queue_id queue,
                                         const std::string& from, int rows_max,
                                         const lease_visitor& visit) const;

private:
  /// None if the partition does not exist, or a row is not in memory.
  std::optional<partition_progress> read_cached(domain::queue_id queue,
                                                domain::partition_id id) const;
  scan_result scan_stored(
    domain::queue_id queue, domain::partition_id from, int rows_max,
    const std::function<void(const partition_progress&)>& visit) const;

  const persistence::store& store_;
  std::string group_;
};

} // namespace queen::actors
