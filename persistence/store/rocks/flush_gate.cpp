#include "persistence/store/rocks/flush_gate.hpp"

#include "persistence/disk/posix_disk.hpp"
#include "persistence/store/flush_space.hpp"
#include "persistence/store/rocks/rocks_flush_size.hpp"

#include <mutex>
#include <thread>

namespace queen::persistence {

namespace {

constexpr std::chrono::milliseconds free_space_poll_interval{100};

/// The last flush that began on this thread. RocksDB does not report the end of
/// a failed one, so `db` is valid only during a write below `directory`.
thread_local struct {
  std::weak_ptr<flush_gate> gate;
  rocksdb::DB* db = nullptr;
  std::string directory;
} current_flush;

/// All stores share one flush thread, so each delayed flush needs another.
void add_flush_threads(rocksdb::Env& env, int count) {
  static std::mutex resizing;
  const std::lock_guard lock{resizing};
  env.SetBackgroundThreads(env.GetBackgroundThreads(rocksdb::Env::HIGH) + count,
                           rocksdb::Env::HIGH);
}

bool has_spare_memtable(rocksdb::DB& db) {
  uint64_t immutable = 0;
  db.GetIntProperty(rocksdb::DB::Properties::kNumImmutableMemTable, &immutable);
  return static_cast<int>(immutable) + 1 <
         db.GetOptions().max_write_buffer_number;
}

} // namespace

void flush_gate::OnFlushBegin(rocksdb::DB* db, const rocksdb::FlushJobInfo&) {
  current_flush = {weak_from_this(), db, db->GetName()};
  uint64_t unflushed = 0, predicted = 0;
  db->GetIntProperty(rocksdb::DB::Properties::kCurSizeAllMemTables, &unflushed);
  const auto predict_once = [&] {
    if (predicted == 0)
      predicted =
        std::min(unflushed, predict_flush_bytes(*db).value_or(unflushed));
    return predicted;
  };
  const auto missing_bytes = [&]() -> uint64_t {
    if (bypasses_ > 0 || closed_)
      return 0;
    return bytes_missing_to_flush(unflushed, predict_once,
                                  posix_disk{}.space(db->GetName()));
  };
  const auto missing = missing_bytes();
  if (missing == 0)
    return;
  delayed_bytes_ += predicted;
  on_delay_(no_space_to_flush(db->GetName(), missing).detail);
  wait_until(*db, [&] { return missing_bytes() == 0; });
  delayed_bytes_ -= predicted;
}

void flush_gate::suspend(const std::string& path,
                         const std::function<bool()>& retry) {
  const auto gate = current_flush.gate.lock();
  if (!gate || gate->closed_ ||
      !path.starts_with(current_flush.directory + "/"))
    return;
  ++gate->suspended_;
  gate->on_delay_(flush_suspended(current_flush.directory).detail);
  gate->wait_until(*current_flush.db, retry);
  --gate->suspended_;
}

void flush_gate::wait_until(rocksdb::DB& db,
                            const std::function<bool()>& done) const {
  add_flush_threads(*db.GetEnv(), 1);
  while (!closed_ && !done() && has_spare_memtable(db))
    std::this_thread::sleep_for(free_space_poll_interval);
  add_flush_threads(*db.GetEnv(), -1);
}

} // namespace queen::persistence
