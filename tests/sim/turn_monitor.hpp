// Watches the message handlers of one machine. It charges each turn simulated
// time, reports those that do too much, and passes on the committed entries.

#pragma once

#include "tests/sim/claim_counter.hpp"
#include "tests/sim/committed_log.hpp"
#include "tests/sim/names.hpp"
#include "tests/sim/run_queue.hpp"
#include "tests/sim/surroundings.hpp"

#include <deque>

namespace queen::sim {

class turn_monitor {
public:
  /// The handler that is running.
  struct turn {
    caf::resumable* actor = nullptr;
    actor_kind kind = actor_kind::other;
    uint64_t rows_touched = 0;
  };

  turn_monitor(surroundings& around, raft::node_id id)
    : around_(around), id_(id) {}

  /// Its address is stable. Outside a handler it has no actor.
  turn& current() { return turn_; }
  /// Lets the actor handle one message.
  void run(caf::resumable& actor, run_queue& queue);
  /// The running applier has written the entries up to `applied`.
  void report_committed(uint32_t group, uint64_t applied);
  void on_erased_range(std::string_view begin, size_t rows);
  void on_boot() { booted_at_ = around_.now_us(); }
  void on_kill() {
    unwritten_.clear();
    busy_until_ = busy_us_ = 0;
  }

  /// No turn starts before this time.
  int64_t busy_until() const { return busy_until_; }
  void rows_take(int64_t us) { row_us_ = us; }
  void measure() { measures_ = true, cpu_ns_ = 0; }
  int64_t measured_ns() const { return cpu_ns_; }

private:
  void note_committed(caf::resumable& applier);

  surroundings& around_;
  const raft::node_id id_;
  int64_t booted_at_ = 0;
  // What turns have taken, and until when the next one waits for them.
  int64_t busy_us_ = 0, busy_until_ = 0, row_us_ = 3;
  turn turn_;
  claim_counter claims_;
  bool measures_ = false;
  int64_t cpu_ns_ = 0;
  // The entries that each applier has received and not yet written.
  std::map<const caf::resumable*, std::deque<committed_record>> unwritten_;
};

} // namespace queen::sim
