// Delays a flush that RocksDB starts by itself until it fits on the disk.
// Writes go to the next memtables meanwhile. When the last of those is in use,
// the flush is attempted, because writers would otherwise block for good.
// Any flush that runs out of space while it writes is suspended in the same
// way. Thread safe.

#pragma once

#include <rocksdb/listener.h>

#include <atomic>
#include <functional>

namespace queen::persistence {

class flush_gate final : public rocksdb::EventListener,
                         public std::enable_shared_from_this<flush_gate> {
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

  /// Call when a write to `path` has failed for lack of space. If it belongs to
  /// a flush, this repeats it until `retry` returns true or the flush must
  /// fail.
  static void suspend(const std::string& path,
                      const std::function<bool()>& retry);
  bool is_suspended() const { return suspended_ > 0; }
  /// No flush waits from now on. Call before the database closes.
  void close() { closed_ = true; }

private:
  void wait_until(rocksdb::DB& db, const std::function<bool()>& done) const;

  const std::function<void(const std::string&)> on_delay_;
  std::atomic<int> bypasses_{0}, suspended_{0};
  std::atomic<bool> closed_{false};
  std::atomic<uint64_t> delayed_bytes_{0};
};

} // namespace queen::persistence
