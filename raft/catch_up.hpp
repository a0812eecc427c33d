// How a leader serves a follower whose next entry has left its memory. The core
// requests one read of the log on disk at a time, and sends each result as one
// append. The follower gets a snapshot only after a read has failed.

#pragma once

#include "raft/types.hpp"

#include <optional>

namespace queen::raft {

/// A request for committed entries of the node's own log.
struct log_read {
  node_id follower = 0;
  term_t term = 0; // of the leader
  index_t first = 0;
  index_t last = 0;     // the result may end earlier
  size_t bytes_max = 0; // of payload, but at least one entry
};

struct stored_entries {
  /// The disk has no entry up to this index.
  index_t released = 0;
  term_t before_term = 0;     // of the entry before the first
  std::vector<entry> entries; // not empty
  uint64_t backlog_bytes = 0; // from these to the end of the log on disk
};

/// The state of the reads for one follower.
class catch_up {
public:
  /// False while an earlier read has no result.
  [[nodiscard]] bool begin_read();
  void end_read() { is_reading_ = false; }

  /// The disk cannot supply the follower's next entry. That holds until the
  /// follower's position changes, which calls for `retry`.
  void fail() { has_failed_ = true; }
  void retry() { has_failed_ = false; }
  bool has_failed() const { return has_failed_; }

  /// An append was sent, and the next one follows this entry. `released` is set
  /// if the append came from the disk.
  void sent(index_t index, term_t term, std::optional<index_t> released);
  /// Known only for that entry, so that a heartbeat needs no read.
  std::optional<term_t> term_at(index_t index) const;
  std::optional<index_t> released() const { return released_; }

private:
  bool is_reading_ = false;
  bool has_failed_ = false;
  index_t before_index_ = 0;
  std::optional<term_t> before_term_;
  std::optional<index_t> released_;
};

} // namespace queen::raft
