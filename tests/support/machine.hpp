// The machine under a node, which a test makes worse while the node runs: a
// wall clock that jumps, a disk that is slow or full. worse_machine.cpp answers
// for it, in front of the C library; the node is the product's own.

#pragma once

#include <atomic>
#include <cstdint>

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

namespace queen::test {

struct machine {
  std::atomic<int64_t> clock_ahead_s;
  std::atomic<int64_t> sync_takes_ms;
  std::atomic<bool> disk_full;            // for files that grow
  std::atomic<int64_t> syncs;             // that the node has asked for
  std::atomic<int64_t> disk_used_percent; // as the node is told; 0: what is so
  std::atomic<int64_t> inodes_used_percent; // likewise
  std::atomic<int64_t> syncs_stalled;       // until this is 0 again
  std::atomic<int64_t> statvfs_stalled;     // likewise
  // Only with tests/process/preemption/preempter.cpp; 0: never.
  std::atomic<uint64_t> unlocks_per_preemption;
  std::atomic<uint64_t> preemptions;

  /// The one that the test and the node share by this file; all zero at first.
  /// It stays mapped: somebody may read the clock until the process is gone.
  static machine* at(const char* path) {
    auto fd = ::open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0 || ::ftruncate(fd, sizeof(machine)) != 0)
      return nullptr;
    auto there = ::mmap(nullptr, sizeof(machine), PROT_READ | PROT_WRITE,
                        MAP_SHARED, fd, 0);
    ::close(fd);
    return there == MAP_FAILED ? nullptr : static_cast<machine*>(there);
  }
};

} // namespace queen::test
