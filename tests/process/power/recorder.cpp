// Preloaded into a node's process, where it writes the journal of journal.hpp.
// Syncs never reach the real disk: the journal alone says what is durable.
// Appends need no record, because the synced length tells them apart.

#include "tests/process/power/journal.hpp"

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string_view>

#include <dirent.h>
#include <dlfcn.h>
#include <fnmatch.h>
#include <sys/stat.h>
#include <sys/uio.h>

namespace {

using queen::test::journal_record;
using queen::test::power_control;

constexpr size_t direct_io_alignment = 4096;

std::string link_of(int fd) {
  return "/proc/self/fd/" + std::to_string(fd);
}

class recorder {
public:
  recorder(std::string data_directory, const std::string& state_directory)
    : data_directory_(std::move(data_directory)),
      control_(power_control::map(state_directory)),
      state_(::open(state_directory.c_str(), O_RDONLY | O_CLOEXEC)),
      journal_(::openat(state_, "journal", O_WRONLY | O_APPEND | O_CLOEXEC)) {
    if (!control_ || journal_ < 0)
      std::abort();
  }

  void before_write(int fd, size_t bytes, off_t position) {
    struct stat file {};
    if (::fstat(fd, &file) != 0 || !S_ISREG(file.st_mode) ||
        position >= file.st_size || !path_of(fd) || !keep_file(fd, file))
      return;
    const auto blocks = bytes / direct_io_alignment + 1;
    const std::unique_ptr<char, decltype(&std::free)> old{
      static_cast<char*>(
        std::aligned_alloc(direct_io_alignment, blocks * direct_io_alignment)),
      &std::free};
    const auto count = ::pread(fd, old.get(), bytes, position);
    if (count < 0)
      std::abort();
    const std::lock_guard lock{mutex_};
    append(journal_record::kind::overwritten, file.st_ino, position,
           {old.get(), static_cast<size_t>(count)});
  }

  int sync(int fd) {
    const auto path = path_of(fd);
    if (!path)
      return 0;
    const std::lock_guard lock{mutex_};
    if ((control_->ignores_syncs || control_->syncs_left > 0) &&
        ::fnmatch(control_->pattern, path->c_str(), 0) == 0) {
      if (control_->ignores_syncs)
        return 0;
      if (--control_->syncs_left == 0)
        return fail();
    }
    struct stat file {};
    if (::fstat(fd, &file) != 0)
      return -1;
    if (S_ISDIR(file.st_mode))
      append(journal_record::kind::directory_synced, file.st_ino, 0,
             stable_listing(fd));
    else if (keep_file(fd, file))
      append(journal_record::kind::file_synced, file.st_ino, file.st_size, {});
    return 0;
  }

private:
  /// Empty outside the data directory.
  std::optional<std::string> path_of(int fd) const {
    std::array<char, 4096> target{};
    if (::readlink(link_of(fd).c_str(), target.data(), target.size() - 1) < 0)
      return std::nullopt;
    const std::string path{target.data()};
    if (!(path + "/").starts_with(data_directory_ + "/"))
      return std::nullopt;
    return path.substr(data_directory_.size());
  }

  int fail() {
    control_->fault_occurred = true;
    if (control_->fails_with_eio) {
      errno = EIO;
      return -1;
    }
    ::kill(::getpid(), SIGKILL);
    for (;;)
      ::pause();
  }

  /// False if the file has no name any more.
  bool keep_file(int fd, const struct stat& file) const {
    return ::linkat(AT_FDCWD, link_of(fd).c_str(), state_,
                    std::to_string(file.st_ino).c_str(),
                    AT_SYMLINK_FOLLOW) == 0 ||
           errno == EEXIST;
  }

  /// False if the entry has gone meanwhile.
  bool list_entry(int directory, const char* name, std::string& out) const {
    const int fd = ::openat(directory, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    struct stat entry {};
    if (fd < 0 || ::fstat(fd, &entry) != 0)
      return false;
    const bool is_directory = S_ISDIR(entry.st_mode);
    const auto inode = std::to_string(entry.st_ino);
    const bool kept = is_directory || keep_file(fd, entry);
    // A directory cannot be linked, so a descriptor keeps its inode number.
    if (!is_directory || !open_directories_.insert(entry.st_ino).second)
      ::close(fd);
    out += inode + (is_directory ? " 1 " : " 0 ") + name + "\n";
    return kept;
  }

  std::optional<std::string> listing(int fd) const {
    std::string out;
    DIR* entries = ::opendir(link_of(fd).c_str());
    if (!entries)
      return out; // it was removed
    bool complete = true;
    while (const auto* entry = ::readdir(entries))
      if (const std::string_view name = entry->d_name;
          name != "." && name != "..")
        complete = list_entry(fd, entry->d_name, out) && complete;
    ::closedir(entries);
    return complete ? std::optional{out} : std::nullopt;
  }

  /// Other threads may rename and remove files while it is read.
  std::string stable_listing(int fd) const {
    std::optional<std::string> previous;
    for (int attempt = 0; attempt < 10'000; ++attempt) {
      auto current = listing(fd);
      if (current && current == previous)
        return *current;
      previous = std::move(current);
    }
    std::abort();
  }

  void append(journal_record::kind type, uint64_t inode, off_t position,
              std::string_view bytes) const {
    journal_record record{type, inode, static_cast<uint64_t>(position),
                          bytes.size()};
    const std::array<iovec, 2> parts{
      {{&record, sizeof record},
       {const_cast<char*>(bytes.data()), bytes.size()}}};
    if (::writev(journal_, parts.data(), 2) !=
        static_cast<ssize_t>(sizeof record + bytes.size()))
      std::abort();
  }

  const std::string data_directory_;
  power_control* const control_;
  const int state_, journal_;
  std::mutex mutex_; // orders the records, and guards the set
  mutable std::set<ino_t> open_directories_;
};

recorder& the_recorder() {
  // Never destroyed, because threads may sync while the process exits.
  static auto* const instance = [] {
    const char* data = std::getenv("POWER_DATA");
    const char* state = std::getenv("POWER_STATE");
    if (!data || !state)
      std::abort();
    return new recorder{data, state};
  }();
  return *instance;
}

} // namespace

extern "C" {

int fsync(int fd) {
  return the_recorder().sync(fd);
}

int fdatasync(int fd) {
  return the_recorder().sync(fd);
}

ssize_t pwrite(int fd, const void* bytes, size_t size, off_t position) {
  static const auto next =
    reinterpret_cast<decltype(&pwrite)>(::dlsym(RTLD_NEXT, "pwrite"));
  the_recorder().before_write(fd, size, position);
  return next(fd, bytes, size, position);
}
}
