#include "net/metrics/host_stats.hpp"

#include <filesystem>
#include <fstream>
#include <thread>

#include <sys/resource.h>
#include <sys/statvfs.h>
#include <unistd.h>

namespace queen::net {

namespace {

uint64_t us_of(const timeval& time) {
  return static_cast<uint64_t>(time.tv_sec) * 1'000'000 +
         static_cast<uint64_t>(time.tv_usec);
}

/// Returns the number that follows `name` in a file.
uint64_t named_number(const char* path, const std::string& name) {
  std::ifstream in{path};
  for (std::string word; in >> word;) {
    uint64_t value = 0;
    if (word == name && in >> value)
      return value;
  }
  return 0;
}

uint64_t memory_limit() {
  uint64_t bytes = 0;
  std::ifstream in{"/sys/fs/cgroup/memory.max"}; // holds "max" if unlimited
  if (in >> bytes)
    return bytes;
  return static_cast<uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
         static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
}

} // namespace

uint64_t count_open_files() {
  std::error_code failed;
  std::filesystem::directory_iterator entries{"/proc/self/fd", failed};
  return failed
           ? 0
           : static_cast<uint64_t>(std::distance(begin(entries), end(entries)));
}

host_stats read_host_stats(disk_usage disk) {
  host_stats out;
  out.cpus = std::max(1u, std::thread::hardware_concurrency());
  rusage used{};
  ::getrusage(RUSAGE_SELF, &used);
  out.user_us = us_of(used.ru_utime);
  out.system_us = us_of(used.ru_stime);
  uint64_t pages = 0, resident = 0, shared = 0;
  std::ifstream{"/proc/self/statm"} >> pages >> resident >> shared;
  auto page = static_cast<uint64_t>(::getpagesize());
  out.virtual_bytes = pages * page;
  out.resident_bytes = resident * page;
  out.anonymous_bytes = (resident - std::min(resident, shared)) * page;
  out.memory_limit_bytes = memory_limit();
  out.disk_read_bytes = named_number("/proc/self/io", "read_bytes:");
  out.disk_written_bytes = named_number("/proc/self/io", "write_bytes:");
  out.disk_used_bytes = disk.used_bytes;
  out.disk_total_bytes = disk.total_bytes;
  return out;
}

disk_usage read_disk_usage(const std::string& directory) {
  disk_usage out;
  struct statvfs disk {};
  if (::statvfs(directory.c_str(), &disk) == 0) {
    // Like df, exclude the blocks reserved for root.
    auto used_blocks = disk.f_blocks - disk.f_bfree;
    out.used_bytes = used_blocks * disk.f_frsize;
    out.total_bytes = (used_blocks + disk.f_bavail) * disk.f_frsize;
  }
  return out;
}

} // namespace queen::net
