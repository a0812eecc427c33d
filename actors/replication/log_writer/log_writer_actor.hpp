// The only writer of the node's log. While a sync runs, records from the Raft
// groups queue up in its mailbox. The next `fdatasync` then covers all of them.

#pragma once

#include "actors/replication/log_writer/sync_monitor.hpp"
#include "actors/runtime/local_message.hpp"
#include "persistence/directory_format.hpp"
#include "persistence/log/log.hpp"

#include <caf/replies_to.hpp>
#include <caf/typed_actor.hpp>
#include <caf/typed_event_based_actor.hpp>

#include <array>
#include <functional>
#include <vector>

namespace queen::actors {

/// The write with this token, and every earlier one, is durable.
struct written {
  uint64_t token = 0;
};

using write_listener = caf::typed_actor<caf::reacts_to<written>>;

struct write_records {
  uint64_t token = 0;
  std::vector<persistence::log_append> records;
  write_listener listener;
  format_level level = first_level; // highest level among the records
};

/// The group no longer needs its log entries up to and including `index`.
struct release_log {
  uint32_t group = 0;
  uint64_t index = 0;
  /// Lagging members still need the entries after this one.
  std::optional<uint64_t> held_after = std::nullopt;
};

/// Disk usage has crossed its limit, in either direction.
struct check_space {};

/// See log::retire_files.
struct retire_log_files {};

struct write_now {};

struct fill_spare {};

using log_writer_actor = caf::typed_actor<
  // Records of one raft group.
  caf::reacts_to<write_records>,
  // A group has checkpointed its store up to an index.
  caf::reacts_to<release_log>,
  // Release the spare segments, or preallocate again.
  caf::reacts_to<check_space>,
  // Stop reusing the present files.
  caf::reacts_to<retire_log_files>,
  // To itself: write and sync the queued records.
  caf::reacts_to<write_now>,
  // To itself: preallocate part of the next segment.
  caf::reacts_to<fill_spare>>;

/// Histogram with fixed upper bounds; the last bucket has no bound.
struct write_histogram {
  static constexpr size_t buckets = 13;
  std::array<std::atomic<uint64_t>, buckets + 1> counts{};
  std::atomic<uint64_t> sum{0};

  template <class Bounds>
  void add(uint64_t value, const Bounds& bounds) {
    size_t i = 0;
    while (i < buckets && value > bounds[i])
      ++i;
    counts[i].fetch_add(1, std::memory_order_relaxed);
    sum.fetch_add(value, std::memory_order_relaxed);
  }
};
/// Bucket bounds: microseconds per sync, and records per sync.
inline constexpr std::array<uint64_t, write_histogram::buckets> sync_us_bounds{
  50,    100,   250,    500,    1000,    2500,   5000,
  10000, 25000, 100000, 250000, 1000000, 5000000};
inline constexpr std::array<uint64_t, write_histogram::buckets>
  sync_records_bounds{1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096};

/// Metrics; readable from any thread.
struct log_writer_stats {
  /// Steady clock in microseconds. If null, syncs are not timed.
  std::function<int64_t()> clock;
  write_histogram sync_us, sync_records;
  sync_monitor monitor;
  std::atomic<uint64_t> syncs{0};
  std::atomic<uint64_t> records{0};
  std::atomic<uint64_t> segments{0}; // current size of the log
  std::atomic<uint64_t> bytes{0};
  std::atomic<bool> has_freed_retired_files{false};
};

/// `fatal` is called after a failed write. The contents of the disk are then
/// unknown, so the node must stop and recover. `format` is raised to a new
/// level before the first record of that level is written.
log_writer_actor::behavior_type
log_writer(log_writer_actor::pointer self, persistence::log* log,
           std::shared_ptr<log_writer_stats> stats,
           std::function<void(const error&)> fatal,
           persistence::directory_format* format = nullptr);

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::written)
QUEEN_MESSAGE(queen::actors::write_records)
QUEEN_MESSAGE(queen::actors::release_log)
QUEEN_MESSAGE(queen::actors::check_space)
QUEEN_MESSAGE(queen::actors::retire_log_files)
QUEEN_MESSAGE(queen::actors::write_now)
QUEEN_MESSAGE(queen::actors::fill_spare)
