// Dead letters that a command is about: how they are selected, found and
// replayed.

#pragma once

#include "net/client/ctl/job.hpp"

#include <map>
#include <string>
#include <vector>

namespace queen::ctl {

struct letter {
  std::string id;
  std::string queue;
  std::string partition;
  std::string partition_id;
  std::string transaction;
  std::string message; // its id, which begins with the time of the push
  std::string group;
  std::string failed_at;
  int64_t offset = -1; // -1: not known
};

/// `/api/v1/dlq` with what the flags select.
client::query selection(job& j);

struct found_letters {
  std::vector<letter> all;
  uint64_t total = 0; // that match, also beyond `most`
};
/// Without their payloads, the newest first.
found_letters read_letters(job& j, client::query chosen, size_t offset,
                           size_t most);
/// Those that the flags select. Of more than `most` the oldest, since a replay
/// keeps the order of a partition, unless --offset or --limit say which.
found_letters find_letters(job& j, size_t most);

/// Each partition's in the order in which they were pushed.
using by_partition = std::map<std::string, std::vector<letter>>;
by_partition in_order(std::vector<letter> all);

/// "[dry-run] replay orders/customer-42 offset 7 …" for each, and the sums.
void show_dry_run(job& j, const by_partition& what, std::string_view verb);

/// The body of a replay: empty unless --deliver-to selects the letter's group.
/// Throws `stop` if the broker would ignore that and deliver to every group.
std::string replay_body(job& j);

/// Replays them, --parallel partitions at a time, with a bar on a terminal.
/// Ctrl-C lets the calls that are on their way end. The exit code.
int replay(job& j, const by_partition& what, size_t parallel);

} // namespace queen::ctl
