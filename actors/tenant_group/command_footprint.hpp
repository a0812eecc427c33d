// Estimates the memory that a command takes, from what it contains. Pure.

#pragma once

#include "actors/domain/commands.hpp"

#include <functional>

namespace queen::actors {

struct command_footprint {
  size_t items = 0; // pushes, acks, and operations on keys and timers
  /// Upper bounds, which are exact for a command with many different names.
  size_t partitions = 0, queues = 0, required_leases = 0;
  uint64_t payload_bytes = 0; // of payloads and values, which the body may own
  uint64_t text_bytes = 0;    // of names, ids and headers, which are copies
  /// The part of `text_bytes` that may name a partition, which many rows
  /// repeat.
  uint64_t name_bytes = 0;

  /// A measure of the whole command in bytes of payload, which has a limit.
  uint64_t weight() const;
  /// The memory of the parsed command, in addition to its payloads.
  uint64_t parsed_bytes() const;
  /// The further memory that the leader needs to execute the command: its
  /// actors, its log entry, its rows and its response.
  uint64_t working_bytes() const;
};

/// False for an unordered queue, in which every message gets a partition of its
/// own, and for a queue whose kind is unknown.
using ordered_queue_test = std::function<bool(const std::string& queue)>;

command_footprint footprint_of(const domain::command& command,
                               const ordered_queue_test& is_ordered);

} // namespace queen::actors
