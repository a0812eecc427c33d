// Keeps a queue's tally in step with one change of a partition's row: construct
// it before the change, and call `finish` after it. It does nothing if no tally
// includes the partition.

#pragma once

#include "actors/replication/applier/apply_batch.hpp"

namespace queen::actors {

class tally_update {
public:
  /// `is_new`: the tally has not counted the partition yet.
  tally_update(apply_batch& batch, partition_head& head, bool is_new = false);

  /// Call when the row includes the messages from `first` on.
  void on_append(domain::offset_t first);
  void on_cursor(const domain::put_cursor& effect);

  void finish();
  /// In place of `finish`, if the partition is erased. It must have no
  /// messages.
  void finish_erased() const;

private:
  apply_batch& batch_;
  partition_head& head_;
  domain::queue_tally* tally_;
  domain::tally_entries before_;
};

} // namespace queen::actors
