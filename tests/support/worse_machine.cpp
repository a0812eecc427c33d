// Loaded into a node's process before the C library (LD_PRELOAD), whose calls
// it answers as a worse machine would: see machine.hpp.

#include "tests/support/machine.hpp"

#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <ctime>
#include <thread>

#include <dlfcn.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

namespace {

queen::test::machine* here = nullptr; // calls come before it is known

__attribute__((constructor)) void find_out() {
  if (auto path = std::getenv("WORSE_MACHINE"))
    here = queen::test::machine::at(path);
}

template <class Call>
Call* real(const char* name) {
  return reinterpret_cast<Call*>(::dlsym(RTLD_NEXT, name));
}

void wait_for_disk() {
  if (!here)
    return;
  ++here->syncs;
  std::this_thread::sleep_for(std::chrono::milliseconds{here->sync_takes_ms});
  while (here->syncs_stalled != 0)
    std::this_thread::sleep_for(std::chrono::milliseconds{10});
}

bool full() {
  return here && here->disk_full;
}

// What a file has stays its own: only one that grows needs room.
bool no_room(int fd, off_t end) {
  struct stat file {};
  if (::fstat(fd, &file) != 0 || !S_ISREG(file.st_mode) || end <= file.st_size)
    return false;
  errno = ENOSPC;
  return true;
}

} // namespace

extern "C" {

// RocksDB asks gettimeofday, and the kernel to wait until then: left as it is.
int clock_gettime(clockid_t which, timespec* now) noexcept {
  static auto next = real<int(clockid_t, timespec*)>("clock_gettime");
  auto done = next(which, now);
  if (here && (which == CLOCK_REALTIME || which == CLOCK_REALTIME_COARSE))
    now->tv_sec += here->clock_ahead_s;
  return done;
}

int fdatasync(int fd) {
  static auto next = real<int(int)>("fdatasync");
  wait_for_disk();
  return next(fd);
}

int fsync(int fd) {
  static auto next = real<int(int)>("fsync");
  wait_for_disk();
  return next(fd);
}

ssize_t write(int fd, const void* bytes, size_t size) {
  static auto next = real<ssize_t(int, const void*, size_t)>("write");
  if (full() &&
      no_room(fd, ::lseek(fd, 0, SEEK_CUR) + static_cast<off_t>(size)))
    return -1;
  return next(fd, bytes, size);
}

ssize_t pwrite(int fd, const void* bytes, size_t size, off_t at) {
  static auto next = real<ssize_t(int, const void*, size_t, off_t)>("pwrite");
  if (full() && no_room(fd, at + static_cast<off_t>(size)))
    return -1;
  return next(fd, bytes, size, at);
}

int statvfs(const char* path, struct statvfs* info) noexcept {
  static auto next = real<int(const char*, struct statvfs*)>("statvfs");
  while (here && here->statvfs_stalled != 0)
    std::this_thread::sleep_for(std::chrono::milliseconds{10});
  auto done = next(path, info);
  if (here && here->disk_used_percent != 0)
    info->f_bfree = info->f_bavail =
      info->f_blocks / 100 *
      static_cast<fsblkcnt_t>(100 - here->disk_used_percent);
  if (here && here->inodes_used_percent != 0) {
    info->f_files = 10000;
    info->f_ffree = info->f_favail =
      static_cast<fsfilcnt_t>(100 * (100 - here->inodes_used_percent));
  }
  if (full())
    info->f_bfree = info->f_bavail = 0;
  return done;
}
}
