// Collects the current minute of a node's metrics, and appends each completed
// one to the history. Belongs to one thread, which it never makes wait for a
// disk between its construction and `flush`.

#pragma once

#include "net/metrics/history.hpp"
#include "net/metrics/request_counters.hpp"

namespace queen::net {

class history_recorder {
public:
  using executor = request_counters::executor;

  /// Without a `history`, only the current minute can be read. `writer` runs
  /// the appends.
  history_recorder(request_counters& counters,
                   std::shared_ptr<metrics_history> history, executor writer,
                   int64_t minute);

  /// Completes the current minute first, if `minute` is another one.
  void add_sample(int64_t minute,
                  const std::array<uint64_t, node_gauge_count>& sample);
  /// Stores the current minute, when the node stops.
  void flush();
  /// The last completed minute.
  const usage_map& last_minute() const { return last_minute_; }
  /// Adds the periods to `out` on `reader`, and calls `on_done` there.
  void read(const history_request& request, node_history out,
            const executor& reader,
            std::function<void(node_history)> on_done) const;

private:
  void roll_minute(int64_t next);

  request_counters& counters_;
  const std::shared_ptr<metrics_history> history_;
  const executor writer_;
  period current_; // its rows are in `counters_`
  usage_map last_minute_;
  /// What the previous process stored for the minute in which this one started.
  std::optional<period> before_restart_;
};

} // namespace queen::net
