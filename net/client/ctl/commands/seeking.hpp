#pragma once

#include "net/client/ctl/job.hpp"

namespace queen::ctl {

struct cursor {
  std::string group; // "": queue mode
  std::string queue;
  std::string partition; // "": all of the queue
};

/// Whether `group` has a subscription to `queue`, with or without cursors.
bool group_exists(job& j, const std::string& group, const std::string& queue);

/// Moves a group to the place that a flag names. With --dry-run it only says
/// what would come again or be passed over; a person is told that before, too.
int seek(job& j, const cursor& which, std::string_view flag);

/// `queue stats` and `status`, whose numbers are the same.
int queue_stats(job& j);

} // namespace queen::ctl
