// The directories of one store: NAME at first, and NAME.n after a copy has
// replaced it for the nth time. The highest number is the store.

#pragma once

#include "config/error.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace queen::persistence {

class store_generations {
public:
  /// Errors: recovery_needed if the highest number is not a store, but hides
  /// one or holds foreign files, or if it is a copy of a lower one; io_failed.
  static result<store_generations> find(const std::string& name);

  /// Need not exist.
  std::string newest() const { return directory_of(newest_); }
  std::string next() const { return directory_of(newest_ + 1); }
  /// A copy has been moved to `next`.
  void advance() { ++newest_; }

  /// Removes the replaced stores that `find` saw: the process ended before
  /// their last reader did. Only once the newest has proved usable.
  void remove_replaced();
  /// Removes the newest store too, which must not be open.
  result<void> remove_all();

private:
  explicit store_generations(std::string name) : name_(std::move(name)) {}
  std::string directory_of(uint64_t generation) const;

  std::string name_;
  uint64_t newest_ = 0;
  std::vector<uint64_t> replaced_;
};

} // namespace queen::persistence
