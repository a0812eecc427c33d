// Predicts the `once` markers of a batch's later messages, so that one request
// reads them all. A wrong prediction is never used, and the commit checks a
// right one by version like any other read. Pure: time is an input.

#pragma once

#include "net/sdk/cpp/src/effects.hpp"

#include <chrono>
#include <span>

namespace queen::sdk {

class read_ahead {
public:
  using time_point = std::chrono::steady_clock::time_point;

  /// The rows to read with `row`, which the first of `messages` asks for. If it
  /// is a marker, the longest field of that message in its key is replaced by
  /// the same field of each later message.
  std::vector<row_id> predict(const row_id& row,
                              std::span<const message> messages);
  void store(row_cache rows, time_point now);
  /// The row, if it was read recently. Each is returned only once.
  std::optional<stored_row> take(const row_id& row, time_point now);
  void clear() { markers_.clear(); }

private:
  struct marker {
    stored_row stored;
    time_point read_at;
  };

  std::map<row_id, marker> markers_;
  /// Since the last hit. Predicting ends for a handler that gains nothing.
  int unused_predictions_ = 0;
};

} // namespace queen::sdk
