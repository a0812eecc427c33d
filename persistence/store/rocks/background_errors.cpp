#include "persistence/store/rocks/background_errors.hpp"

namespace queen::persistence {

void background_errors::set_handler(handler on_error) {
  const std::lock_guard lock{mutex_};
  on_error_ = std::move(on_error);
  if (on_error_ && !first_.ok())
    on_error_(first_);
}

void background_errors::OnBackgroundError(rocksdb::BackgroundErrorReason,
                                          rocksdb::Status* status) {
  // After a soft error, such as a compaction without disk space, writes
  // continue and RocksDB retries by itself.
  if (status->severity() < rocksdb::Status::Severity::kHardError)
    return on_soft_error_(*status);
  const std::lock_guard lock{mutex_};
  if (!first_.ok())
    return;
  first_ = *status;
  if (on_error_)
    on_error_(first_);
}

} // namespace queen::persistence
