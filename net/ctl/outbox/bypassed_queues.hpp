// A batch ends before a repeated transaction id, so a run of rows with one id
// advances by one row per batch. This decides when a batch leaves out the
// queues of such runs, so that other queues do not wait. A plain value.

#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

namespace queen::ctl::outbox {

class bypassed_queues {
public:
  using clock = std::chrono::steady_clock;

  struct batch_result {
    /// The queue of the repeated id that ended the batch, if one did.
    std::optional<std::string> repeating_queue;
    bool is_full = false; // more rows were waiting
    clock::duration select_duration{};
  };

  /// The queues that the next batch leaves out.
  const std::vector<std::string>& names() const { return names_; }
  /// Call after each batch that was published or empty.
  void record(batch_result batch, clock::time_point now);

private:
  std::vector<std::string> names_;
  clock::time_point next_bypass_;
};

} // namespace queen::ctl::outbox
