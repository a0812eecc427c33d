// The unfinished requests of this node's clients, in a cluster. A leader may be
// deposed before it replies; the request then goes to the next one, marked as a
// retry. A cancelled pop stays until its lease is released. Replies arrive on
// any thread; the other functions are for the tenant group.

#pragma once

#include "actors/domain/replies.hpp"
#include "actors/protocol/group_context.hpp"
#include "raft/types.hpp"

#include <functional>
#include <map>
#include <mutex>
#include <unordered_map>

namespace queen::actors {

/// The number of an attempt combines the request's id with an attempt counter.
struct attempt_number {
  static constexpr uint64_t counter_range = 256;
  static uint64_t request_of(uint64_t number) { return number / counter_range; }
};

class inflight_requests : public domain::reply_port {
public:
  struct attempt {
    uint64_t number = 0;
    std::shared_ptr<const domain::command> command;
    bool is_retry = false;
    domain::uuid call_id = {};
    uint64_t call_attempt = 0;
  };

  /// `first_number` differs from boot to boot, so that a peer cannot mistake a
  /// request for one from before a restart. `on_requeued` is called on any
  /// thread when a request must be sent again, and must not block. Its argument
  /// is false if the request came back undecided: it pauses until `resume`.
  inflight_requests(uint64_t first_number,
                    std::function<void(bool immediately)> on_requeued)
    : last_id_(attempt_number::request_of(first_number)),
      on_requeued_(std::move(on_requeued)) {}

  /// Times are from this node's steady clock.
  void add(request added, int64_t now_us);
  /// Assigns all waiting requests to `leader`, and returns them in arrival
  /// order. A long poll gets the rest of its wait.
  std::vector<attempt> send_waiting(raft::node_id leader, int64_t now_us);
  /// Lets the paused requests wait for `send_waiting`.
  void resume();
  /// Requeues the requests that are assigned to `node`.
  void recall_from(raft::node_id node);
  /// A large request may be what stalls each leader, so it fails with `retry`
  /// when it has outlasted two of them.
  void on_leader_lost();
  static constexpr size_t large_request_bytes = 8 << 20;
  using command_filter = bool (*)(const domain::command&);
  void reject_waiting(const error& reason, command_filter is_exempt = nullptr);
  /// Also true from a request's pause until `resume`.
  bool any_waiting() const;
  /// The client no longer waits; `done` gets a reply when the request holds no
  /// lease. Returns the assigned node and the attempt's number, or nothing if
  /// the request has finished.
  std::optional<std::pair<raft::node_id, uint64_t>>
  cancel(const domain::command* command, domain::reply_to done = {});

  void deliver(uint64_t number, domain::reply reply) override;

private:
  struct entry {
    request pending;
    int64_t since_us = 0;
    raft::node_id assigned_to = 0; // 0: waiting to be sent
    bool paused = false;           // it waits, but is not in `waiting_`
    uint64_t attempts = 0;
    bool cancelled = false;
    uint32_t leaders_lost = 0;

    bool is_ready() const { return assigned_to == 0 && !paused; }
  };
  using entry_map = std::map<uint64_t, entry>;

  entry_map::iterator find(const domain::command* command);
  void erase(entry_map::iterator position);

  mutable std::mutex mutex_;
  entry_map entries_;
  // Long polls and pops, of which thousands may be cancelled at once.
  std::unordered_map<const domain::command*, uint64_t> ids_;
  size_t waiting_ = 0;
  std::vector<uint64_t> paused_; // some may have finished since
  uint64_t last_id_;
  std::function<void(bool)> on_requeued_;
};

} // namespace queen::actors
