#include "net/daemon/open_files.hpp"

#include <algorithm>

#include <sys/resource.h>

namespace queen::net {

open_file_shares share_open_files(uint64_t limit, uint64_t raft_groups) {
  constexpr uint64_t reserved = 128; // the log, metrics history and peers
  constexpr uint64_t store_min = 20; // RocksDB accepts no less
  constexpr uint64_t store_max = 512;
  // A scan opens all of level 0, whatever the share.
  constexpr uint64_t store_busy = 64;
  const auto half = limit / 2;
  const auto for_stores = half - std::min(half, reserved);
  return {half,
          static_cast<int>(
            std::clamp(for_stores / raft_groups, store_min, store_max)),
          2 * (reserved + store_busy * raft_groups)};
}

uint64_t raise_open_file_limit() {
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &files);
  ::getrlimit(RLIMIT_NOFILE, &files);
  return files.rlim_cur;
}

} // namespace queen::net
