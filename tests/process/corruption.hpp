// Messages that land in every kind of file of a node, and flipped bits in them.

#pragma once

#include "tests/support/cluster.hpp"

namespace queen::test {

inline constexpr const char* fetch_all =
  R"({"entries":[{"queue":"paid","offset":0}]})";

/// Pushes twenty large messages to the queue `paid`, numbered from `first`.
void write_messages(broker& node, int first = 0);
/// The queue has those messages.
void check_messages(broker& node, int first = 0);

/// Flips a bit in every 2 KB of the first 100 KB of the files of one kind.
void corrupt(const broker& node, const std::string& extension);

/// Stops the node and restores its data from a backup of itself, so that its
/// log can no longer rebuild the store. Returns the backup's directory.
std::string forget_log(broker& node);
/// The same for a whole cluster, which is healthy again afterwards.
std::string forget_logs(cluster& nodes);
/// Afterwards the messages are in the stores' files, and in no cache.
void restart_all(cluster& nodes);

/// The node has set data aside, replaced it and is healthy.
void wait_until_repaired(broker& node);
/// Leaves the process for `broker` to collect.
bool has_exited(const broker& node);
/// Waits for a log line with this text, and returns it.
std::string wait_for_log_line(const broker& node, const std::string& text);

} // namespace queen::test
