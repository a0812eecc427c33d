// Calls a handler around each flush of a database, and after each compaction.
//
// The handler has its own thread, so it may change options. That waits for
// writers, and a stalled writer waits for RocksDB's threads.

#pragma once

#include <rocksdb/listener.h>

#include <functional>
#include <future>
#include <mutex>

namespace queen::persistence {

class file_listener final : public rocksdb::EventListener {
public:
  /// Call once. Also runs the handler for the files that exist.
  void start(std::function<void()> handler);
  /// Waits for a running handler, and starts no other.
  void stop();

  void OnFlushBegin(rocksdb::DB*, const rocksdb::FlushJobInfo&) override {
    files_changed();
  }
  void OnFlushCompleted(rocksdb::DB*, const rocksdb::FlushJobInfo&) override {
    files_changed();
  }
  void OnCompactionCompleted(rocksdb::DB*,
                             const rocksdb::CompactionJobInfo&) override {
    files_changed();
  }

  /// Runs the handler soon. Never blocks.
  void files_changed();

private:
  /// Whether the files have changed since the last call.
  bool take_change();

  std::mutex mutex_;
  std::function<void()> handler_;
  bool listening_ = false, changed_ = false, working_ = false;
  std::future<void> work_;
};

} // namespace queen::persistence
