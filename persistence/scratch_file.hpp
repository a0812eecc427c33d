// Room on the disk for what need not be in memory and is of no use to the next
// process: a file without a name, which goes with the process.

#pragma once

#include "persistence/disk.hpp"

#include <map>
#include <mutex>

namespace queen::persistence {

/// Thread safe.
class scratch_file : public std::enable_shared_from_this<scratch_file> {
public:
  /// The file is made when it is first needed; `on` must outlive it.
  scratch_file(disk& on, std::string path)
    : disk_(on), path_(std::move(path)) {}

  /// A piece of it, given back with this object.
  class room {
  public:
    room(std::shared_ptr<scratch_file> of, uint64_t position, uint64_t size)
      : of_(std::move(of)), position_(position), size_(size) {}
    ~room() { of_->free(position_, size_); }
    room(const room&) = delete;
    room& operator=(const room&) = delete;

    /// Errors: io_failed, and damaged if the bytes changed on the disk.
    result<void> read(uint64_t at, std::span<char> into) const;

  private:
    friend class scratch_file;
    std::shared_ptr<scratch_file> of_;
    uint64_t position_, size_;
    uint64_t used_ = 0;               // of `size_`
    std::vector<uint32_t> checksums_; // one per page of what is used
  };

  /// Null when the disk has no room or the process no file to spare.
  std::unique_ptr<room> put(std::string_view bytes);

private:
  bool ready();
  void free(uint64_t position, uint64_t size);

  disk& disk_;
  const std::string path_;
  std::mutex guard_; // of what follows; `file_` never changes once it is there
  std::unique_ptr<file> file_;
  uint64_t end_ = 0;
  std::map<uint64_t, std::vector<uint64_t>> free_; // positions by size
};

} // namespace queen::persistence
