// What a test and the library in a node's process share to simulate a power
// loss. All of it lives in one state directory:
//
//   control     a `power_control`, which both have mapped
//   journal     records of what each sync made durable
//   <inode>     a hard link to each file that the journal mentions. It survives
//               a deletion, and keeps the inode number from being reused

#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

namespace queen::test {

/// Followed by `bytes` bytes.
struct journal_record {
  enum class kind : uint64_t {
    overwritten,     // the bytes that a write at `position` replaces
    file_synced,     // `position` is the length of the file
    directory_synced // lines of "<inode> <is a directory> <name>"
  };

  kind type = kind::file_synced;
  uint64_t inode = 0;
  uint64_t position = 0;
  uint64_t bytes = 0;
};

/// Patterns are those of fnmatch(3), for paths within the data directory such
/// as "/log/segment-0000000000000001.log".
struct power_control {
  /// Counts down at each sync that matches `pattern`; the fault occurs at 0.
  std::atomic<int64_t> syncs_left;
  std::atomic<bool> fails_with_eio; // instead of losing power
  std::atomic<bool> fault_occurred;
  /// Syncs that match `pattern` succeed without making anything durable.
  std::atomic<bool> ignores_syncs;
  char pattern[128];

  /// All zero at first; null on failure. It stays mapped.
  static power_control* map(const std::string& state_directory) {
    const auto path = state_directory + "/control";
    const int fd = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0 || ::ftruncate(fd, sizeof(power_control)) != 0)
      return nullptr;
    void* memory = ::mmap(nullptr, sizeof(power_control),
                          PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    ::close(fd);
    return memory == MAP_FAILED ? nullptr : static_cast<power_control*>(memory);
  }
};

} // namespace queen::test
