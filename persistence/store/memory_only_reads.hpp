// Lets a thread that must not wait for a disk try code that reads rows by key.

#pragma once

#include <exception>
#include <utility>

namespace queen::persistence {

struct read_needs_disk : std::exception {
  const char* what() const noexcept override {
    return "the row is not in memory";
  }
};

/// While it lives, `get` and `get_into` of a buffered store throw
/// read_needs_disk on the constructing thread instead of searching files.
class memory_only_reads {
public:
  memory_only_reads() : outer_(std::exchange(active_, true)) {}
  ~memory_only_reads() { active_ = outer_; }
  memory_only_reads(const memory_only_reads&) = delete;
  memory_only_reads& operator=(const memory_only_reads&) = delete;

  static void check() {
    if (active_)
      throw read_needs_disk{};
  }

private:
  static inline thread_local bool active_ = false;
  bool outer_;
};

} // namespace queen::persistence
