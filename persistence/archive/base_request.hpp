// An operator's request for a base. The empty file BASE_REQUEST in the data
// directory keeps it until the archiver has saved it in its progress, which
// needs a working archive disk. Thread safe; all but `pending` block.

#pragma once

#include "persistence/disk/disk.hpp"

#include <atomic>
#include <mutex>

namespace queen::persistence {

class base_request {
public:
  base_request(disk& storage, std::string data_directory)
    : disk_(storage), directory_(std::move(data_directory)) {}

  /// Finds a request from before the boot. Errors, here and below: io_failed.
  result<void> load();
  result<void> record();
  /// The number of requests since the last `clear`.
  uint64_t pending() const { return pending_; }
  /// Does nothing if `pending` has grown beyond `accepted`.
  result<void> clear(uint64_t accepted);

private:
  static constexpr const char* file_name = "BASE_REQUEST";

  disk& disk_;
  const std::string directory_;
  std::mutex mutex_;
  std::atomic<uint64_t> pending_{0};
};

} // namespace queen::persistence
