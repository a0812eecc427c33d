// Delays a flush that RocksDB starts by itself until it fits on the disk.
// Writes go to the next memtables meanwhile. When the last of those is in use,
// the flush is attempted, because writers would otherwise block for good.
// Thread safe.

#pragma once

#include <rocksdb/listener.h>

#include <atomic>
#include <functional>

namespace queen::persistence {

class flush_gate final : public rocksdb::EventListener {
public:
  /// No flush is delayed while one exists. For a thread that waits for
  /// RocksDB's flushes.
  class bypass {
  public:
    explicit bypass(flush_gate& gate) : gate_(gate) { ++gate_.bypasses_; }
    ~bypass() { --gate_.bypasses_; }
    bypass(const bypass&) = delete;
    bypass& operator=(const bypass&) = delete;

  private:
    flush_gate& gate_;
  };

  explicit flush_gate(std::function<void(const std::string&)> on_delay)
    : on_delay_(std::move(on_delay)) {}

  /// What the delayed flush will write, even if its rows have been erased
  /// since.
  uint64_t delayed_bytes() const { return delayed_bytes_; }

  void OnFlushBegin(rocksdb::DB* db, const rocksdb::FlushJobInfo&) override;

private:
  const std::function<void(const std::string&)> on_delay_;
  std::atomic<int> bypasses_{0};
  std::atomic<uint64_t> delayed_bytes_{0};
};

} // namespace queen::persistence
