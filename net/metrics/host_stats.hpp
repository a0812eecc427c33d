// Operating system statistics for this process and its host.

#pragma once

#include <cstdint>
#include <string>

namespace queen::net {

struct host_stats {
  unsigned cpus = 1;
  uint64_t user_us = 0, system_us = 0; // CPU time since the process started
  uint64_t resident_bytes = 0, anonymous_bytes = 0, virtual_bytes = 0;
  uint64_t memory_limit_bytes = 0; // of the cgroup, or else the host
  uint64_t disk_total_bytes = 0, disk_used_bytes = 0;
  uint64_t disk_read_bytes = 0, disk_written_bytes = 0; // by this process
};

struct disk_usage {
  uint64_t total_bytes = 0, used_bytes = 0;
};

/// Of the directory's file system, for which it may wait; 0 if unavailable.
disk_usage read_disk_usage(const std::string& directory);
/// Waits for no disk. Unavailable values are 0.
host_stats read_host_stats(disk_usage disk);
/// Takes time proportional to the number of open files.
uint64_t count_open_files();

} // namespace queen::net
