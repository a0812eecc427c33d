#include "net/metrics/history_recorder.hpp"

#include <spdlog/spdlog.h>

namespace queen::net {

history_recorder::history_recorder(request_counters& counters,
                                   std::shared_ptr<metrics_history> history,
                                   executor writer, int64_t minute)
  : counters_(counters), history_(std::move(history)),
    writer_(std::move(writer)) {
  current_.start_minute = minute;
  current_.minutes = 1;
  if (history_)
    before_restart_ = history_->minute(current_.start_minute);
}

void history_recorder::add_sample(
  int64_t minute, const std::array<uint64_t, node_gauge_count>& sample) {
  if (minute != current_.start_minute)
    roll_minute(minute);
  current_.machine.add(sample);
}

void history_recorder::roll_minute(int64_t next) {
  auto finished = std::exchange(current_, {});
  current_.start_minute = next;
  current_.minutes = 1;
  finished.rows = counters_.take_rows();
  last_minute_ = finished.rows;
  if (!history_)
    return;
  history_->begin_append();
  writer_([history = history_, finished = std::move(finished)] {
    if (auto stored = history->finish_append(finished); !stored)
      spdlog::warn("failed to store one minute of metrics history: {}",
                   stored.reason().detail);
  });
}

void history_recorder::flush() {
  current_.rows = counters_.take_rows();
  // The node is stopping, so a failure cannot be handled.
  if (history_)
    (void)history_->append(std::move(current_));
}

void history_recorder::read(const history_request& request, node_history out,
                            const executor& reader,
                            std::function<void(node_history)> on_done) const {
  auto running = current_;
  running.rows = counters_.rows();
  if (before_restart_ &&
      before_restart_->start_minute == running.start_minute) {
    auto merged = *before_restart_;
    merged.add(running);
    merged.minutes = 1;
    running = std::move(merged);
  }
  if (!history_) {
    bucket_sum buckets{request};
    buckets.add(running);
    out.periods = buckets.take();
    return on_done(std::move(out));
  }
  reader([history = history_, request, running = std::move(running),
          out = std::move(out), on_done = std::move(on_done)]() mutable {
    out.periods = history->read(request, running);
    on_done(std::move(out));
  });
}

} // namespace queen::net
