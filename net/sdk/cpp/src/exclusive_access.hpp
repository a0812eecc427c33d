// Lets a step that has lost a version conflict finish. Within a client, it
// takes the turn on the contended rows. If it loses again, it claims them: a KV
// row in `queen-claims`, which the commits of every SDK check. Both give only
// progress; correctness rests on versions. One thread at a time may use it.

#pragma once

#include "net/sdk/cpp/src/batch_link.hpp"

namespace queen::sdk {

class exclusive_access {
public:
  explicit exclusive_access(const batch_link& link) : link_(link) {}
  ~exclusive_access() { leave_turns(); }
  exclusive_access(const exclusive_access&) = delete;
  exclusive_access& operator=(const exclusive_access&) = delete;

  bool is_wanted() const { return !wanted_.empty(); }
  void record_run(steady::duration length);
  /// `is_claimed`: another process has claimed the row.
  void record_conflict(const row_id& row, bool is_claimed);
  /// Releases everything. The next step asks for the contended rows that this
  /// one has used.
  void record_commit(const effects& staged);

  /// Called before a handler. Returns false after a stop or the loss of the
  /// lease.
  bool acquire();
  void release();

  /// A row that `staged` writes and whose turn another step holds.
  std::optional<row_id> blocked_write(const effects& staged) const;
  /// Makes the commit fail if another process has claimed a row that it writes.
  void add_claim_checks(const effects& staged, transaction& output,
                        std::vector<kv_purpose>& purposes) const;

private:
  bool gives_up() const;
  bool claim();
  void release_claims();
  void leave_turns();

  const batch_link& link_;
  std::set<row_id> wanted_;
  turn_table::ticket turns_;
  std::map<std::string, int64_t> claims_; // the version of each key
  // These describe the current message.
  int conflicts_ = 0;
  bool needs_claim_ = false;
  steady::duration longest_run_{0};
};

} // namespace queen::sdk
