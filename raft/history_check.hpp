// Detects a leader whose log belongs to another Raft group. Committed entries
// never change, so an entry that both nodes have committed must be identical.
// So must entries with the same index and term (section 3.5), which two
// unrelated groups can have by coincidence. A follower therefore rejects a
// leader's first append of a term, asks for an entry that it already has, and
// compares the contents. A membership also matches a no-op, which a forced
// recovery may have made of it.

#pragma once

#include "raft/replicated_log.hpp"

namespace queen::raft {

class history_check {
public:
  history_check(const replicated_log& log, uint32_t election_ticks)
    : log_(log), election_ticks_(election_ticks) {}

  struct finding {
    bool is_foreign = false; // the request must be ignored
    std::optional<log_divergence> report = std::nullopt;
  };
  /// Call before any other use of the request, including its term.
  finding examine(node_id from, const append_request& request, term_t own_term,
                  uint64_t now);
  /// The entry to compare before this request is accepted; 0: none.
  index_t index_to_compare(const append_request& request);
  bool is_comparing() const { return comparing_ != 0; }
  bool is_foreign(node_id id) const { return id == foreign_leader_.id; }
  void on_snapshot_installed() { comparing_ = 0; }

private:
  index_t differs_at(const append_request& request, term_t own_term) const;

  const replicated_log& log_;
  const uint32_t election_ticks_;
  term_t compared_ = 0;   // the last term whose leader's log was compared
  index_t comparing_ = 0; // the entry that was requested; 0: none
  struct {
    node_id id = 0; // 0: none
    term_t term = 0;
    uint64_t since = 0;
    index_t differs_at = 0;
  } foreign_leader_;
};

} // namespace queen::raft
