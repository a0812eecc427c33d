// Replaces a group's filter. The old one joins the group's history, from which
// filters are dropped once every cursor has passed their messages. Reads
// committed rows in slices.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors {

/// Maximum total size of the replaced filters that still have messages waiting.
inline constexpr size_t filter_history_bytes_max = 1 << 20;

class filter_change {
public:
  /// `queue` is 0 if it does not exist yet. A short history is not worth a walk
  /// over all partitions.
  filter_change(domain::group_record group, std::string where,
                domain::queue_id queue);

  /// Reads about `rows` rows. Returns true when `finish` may be called.
  bool step(const persistence::store& store, size_t rows);

  /// The new subscription. Errors: bad_request if the history is full.
  result<domain::group_record> finish();

private:
  void scan_partition(const persistence::store& store, domain::partition_id id,
                      const domain::partition_row& row);

  domain::group_record group_;
  std::vector<domain::past_filter> history_; // oldest first
  std::string where_;
  domain::queue_id queue_;
  bool prunes_ = false;
  domain::partition_id next_partition_ = 0;
  uint64_t oldest_waiting_ =
    UINT64_MAX; // log index of the oldest unconsumed message
};

} // namespace queen::actors
