// Frames that wait for the connection to one peer, in three priority queues:
// Raft messages first, snapshots last. The link actor puts and the I/O thread
// takes. Nothing is queued while there is no connection.

#pragma once

#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <vector>

namespace queen::net {

enum class send_priority : uint8_t { raft, requests, snapshots };

class message_queue {
public:
  struct limits {
    /// Beyond this the oldest Raft messages are dropped; Raft resends them.
    size_t raft_bytes = 64 << 20;
    /// Other messages must not be dropped while the connection lasts, so beyond
    /// this the connection is closed.
    size_t reliable_bytes = 512 << 20;
  };

  /// `wake` is called when a frame arrives for an idle consumer, and when the
  /// queue is over its limit.
  message_queue(limits bounds, std::function<void()> wake)
    : limits_(bounds), wake_(std::move(wake)) {}

  /// Returns false, and drops the frame, if there is no connection.
  bool put(send_priority priority, std::string frame);

  // -- consumer side ----------------------------------------------------------

  /// A connection is being established. Frames put before this were dropped.
  void open();
  void close();
  /// Takes about `bytes` of frames, and at least one if any are queued.
  std::vector<std::string> take(size_t bytes);
  /// Whether the reliable messages exceed their limit.
  bool overfull() const;

  struct counts {
    size_t raft_bytes = 0, reliable_bytes = 0;
    uint64_t dropped_bytes = 0; // Raft messages dropped while connected
  };
  counts count() const;

private:
  std::deque<std::string>& queue_for(send_priority priority) {
    return queues_[static_cast<size_t>(priority)];
  }

  limits limits_;
  std::function<void()> wake_;
  mutable std::mutex mutex_;
  std::deque<std::string> queues_[3];
  counts counts_;
  bool open_ = false;
  bool consumer_idle_ = false; // the last take found nothing
};

} // namespace queen::net
