// Tells from when a freeze of the node may have held a connection's input.
// Pure.

#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

namespace queen::net {

struct input_date {
  /// When the bytes were read, or would have been if reading had not paused.
  std::chrono::steady_clock::time_point readable_at;
  /// The last read before these bytes and the requests that they are pipelined
  /// behind. Since then, the client's kernel may have been retransmitting them.
  std::chrono::steady_clock::time_point previous_read_at;
};

class input_dates {
public:
  using time_point = std::chrono::steady_clock::time_point;

  explicit input_dates(time_point accepted_at)
    : last_read_at_(accepted_at), previous_read_at_(accepted_at) {}

  /// The connection stops reading, so input may wait in its socket.
  void on_pause(time_point now) {
    if (!backlog_)
      backlog_ = backlog{now, now};
  }
  void on_drained() { backlog_.reset(); }
  bool has_backlog() const { return backlog_.has_value(); }

  /// Dates the `bytes` that were just read. `unread_bytes` remain in the
  /// socket, and matter only with a backlog.
  input_date on_read(time_point now, size_t bytes, size_t unread_bytes,
                     bool follows_open_request) {
    if (!follows_open_request)
      previous_read_at_ = last_read_at_;
    last_read_at_ = now;
    if (!backlog_)
      return {now, previous_read_at_};
    const auto readable_at = backlog_->since;
    backlog_->counted_bytes -= std::min(backlog_->counted_bytes, bytes);
    if (unread_bytes == 0)
      on_drained();
    else if (backlog_->counted_bytes == 0)
      backlog_ = backlog{backlog_->counted_at, now, unread_bytes};
    return {readable_at, previous_read_at_};
  }

private:
  /// Once the counted bytes have been read, the rest has arrived after the
  /// count. So the date advances even if the socket is never empty.
  struct backlog {
    time_point since, counted_at;
    size_t counted_bytes = 0;
  };

  std::optional<backlog> backlog_;
  time_point last_read_at_, previous_read_at_;
};

} // namespace queen::net
