// Passes on the first error after which RocksDB rejects all writes. A flush or
// compaction meets it on a thread of RocksDB, and a quiet node may not write
// again for a long time. Thread safe.

#pragma once

#include <rocksdb/listener.h>

#include <functional>
#include <mutex>

namespace queen::persistence {

class background_errors final : public rocksdb::EventListener {
public:
  using handler = std::function<void(const rocksdb::Status&)>;

  /// `on_soft_error` gets every error after which writes continue.
  explicit background_errors(handler on_soft_error)
    : on_soft_error_(std::move(on_soft_error)) {}

  /// The handler is called at once if the error has already occurred. It must
  /// neither block nor use the database. An earlier handler is not called after
  /// this returns; null removes it.
  void set_handler(handler on_error);

  void OnBackgroundError(rocksdb::BackgroundErrorReason,
                         rocksdb::Status* status) override;

private:
  const handler on_soft_error_;
  std::mutex mutex_;
  handler on_error_;
  rocksdb::Status first_;
};

} // namespace queen::persistence
