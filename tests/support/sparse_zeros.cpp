// Preloaded into nodes whose data is in /dev/shm. A new node fills 128 MiB of
// log segments with zeros, and allocating those pages takes most of its start.
// A hole reads the same, and costs nothing. RocksDB's reservations beyond the
// end of a file are left out for the same reason.

#include <cstring>

#include <dlfcn.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

namespace {

constexpr size_t hole_min_bytes = size_t{64} << 10;

bool is_all_zeros(const char* bytes, size_t size) {
  return bytes[0] == 0 && std::memcmp(bytes, bytes + 1, size - 1) == 0;
}

// Other file systems may be small on purpose, so their files take real space.
bool is_in_memory(int fd, struct stat& file) {
  struct stat memory {};
  return ::fstat(fd, &file) == 0 && ::stat("/dev/shm", &memory) == 0 &&
         file.st_dev == memory.st_dev;
}

bool appends_in_memory(int fd, off_t at) {
  struct stat file {};
  return is_in_memory(fd, file) && at == file.st_size;
}

} // namespace

extern "C" ssize_t pwrite(int fd, const void* bytes, size_t size, off_t at) {
  using call = ssize_t(int, const void*, size_t, off_t);
  static auto next = reinterpret_cast<call*>(::dlsym(RTLD_NEXT, "pwrite"));
  if (size < hole_min_bytes ||
      !is_all_zeros(static_cast<const char*>(bytes), size) ||
      !appends_in_memory(fd, at))
    return next(fd, bytes, size, at);
  const auto written = static_cast<ssize_t>(size);
  return ::ftruncate(fd, at + written) == 0 ? written : -1;
}

extern "C" int fallocate(int fd, int mode, off_t offset, off_t length) {
  using call = int(int, int, off_t, off_t);
  static auto next = reinterpret_cast<call*>(::dlsym(RTLD_NEXT, "fallocate"));
  struct stat file {};
  return mode == FALLOC_FL_KEEP_SIZE && is_in_memory(fd, file)
           ? 0
           : next(fd, mode, offset, length);
}
