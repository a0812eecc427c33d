// Selects, lists and replays batches of dead letters for the `dlq` commands.

#pragma once

#include "net/ctl/command_context.hpp"

#include <map>
#include <string>
#include <vector>

namespace queen::ctl {

struct dead_letter {
  std::string id;
  std::string queue;
  std::string partition;
  std::string partition_id;
  std::string transaction_id;
  std::string message_id; // sorts by push time
  std::string group;
  std::string failed_at;
  int64_t offset = -1; // -1: unknown
  bool has_error = false;
};

/// Builds the `/api/v1/dlq` query from the filter flags.
client::query dlq_query(command_context& ctx);

struct dead_letter_list {
  std::vector<dead_letter> records;
  uint64_t total = 0; // all matches, including those beyond the limit
};
/// Fetches dead letters without payloads, newest first.
dead_letter_list fetch_dead_letters(command_context& ctx, client::query filter,
                                    size_t offset, size_t limit);
/// Fetches the dead letters that the flags select. If more than `limit` match
/// and neither --offset nor --limit is given, it takes the oldest, so that a
/// replay preserves partition order.
dead_letter_list select_dead_letters(command_context& ctx, size_t limit);

/// The dead letters of each partition, in push order.
using dead_letters_by_partition =
  std::map<std::string, std::vector<dead_letter>>;
dead_letters_by_partition group_by_partition(std::vector<dead_letter> records);

/// Prints "[dry-run] replay orders/customer-42 offset 7 …" for each dead
/// letter, then the totals.
void print_dry_run(command_context& ctx,
                   const dead_letters_by_partition& partitions,
                   std::string_view verb);

/// Replays `parallel` partitions at a time, with a progress bar on a terminal.
/// On Ctrl-C, in-flight requests complete. Returns the exit code.
int replay_dead_letters(command_context& ctx,
                        const dead_letters_by_partition& partitions,
                        size_t parallel);

} // namespace queen::ctl
