// Reads a queue's complete tally, its index, and the live leases, which expire
// without a write and so cannot be tallied. These are not one snapshot.

#pragma once

#include "actors/domain/tally.hpp"
#include "actors/query/positions.hpp"

namespace queen::actors::queries {

/// A cursor in one section of the index.
class section_cursor {
public:
  using entry = std::pair<domain::time_us, domain::partition_id>;

  /// Starts at `from`, and ends after the entries of the time `until`.
  section_cursor(const persistence::store& store, domain::queue_id queue,
                 uint64_t section, entry from = {},
                 domain::time_us until = INT64_MAX);

  bool valid() const { return rows_->valid(); }
  void next() { rows_->next(); }
  void seek_last() { rows_->seek_for_prev(end_); }
  entry current() const;

private:
  std::string end_;
  std::unique_ptr<persistence::cursor> rows_;
};

class tally_view {
public:
  /// None unless the queue has a complete tally of exactly these readers.
  static std::optional<tally_view> open(const persistence::store& store,
                                        domain::time_us now,
                                        domain::queue_id queue,
                                        const queue_readers& readers);

  const domain::queue_tally& tally() const { return tally_; }
  /// Without a reader: of each partition's slowest one.
  const domain::tally_sums& sums(std::optional<size_t> reader) const {
    return reader ? tally_.readers[*reader].sums : tally_.slowest;
  }

  struct leased_partition {
    domain::partition_row row;
    std::map<size_t, uint64_t> messages = {}; // by reader
  };
  /// Read on first use, in time proportional to the leases of the Raft group.
  const std::map<domain::partition_id, leased_partition>& leases() const;

private:
  tally_view(const persistence::store& store, domain::time_us now,
             domain::queue_tally tally)
    : store_(store), now_(now), tally_(std::move(tally)) {}

  const persistence::store& store_;
  domain::time_us now_;
  domain::queue_tally tally_;
  mutable bool has_read_leases_ = false;
  mutable std::map<domain::partition_id, leased_partition> leases_;
};

} // namespace queen::actors::queries
