#include "persistence/store/rocks/rocks_read_check.hpp"

#include <rocksdb/version.h>

namespace queen::persistence {

namespace {

constexpr bool iterators_drop_errors =
  ROCKSDB_MAJOR < 8 || (ROCKSDB_MAJOR == 8 && ROCKSDB_MINOR < 7);

// Blocks that this thread began to read and did not get, and tables that it
// could not open.
thread_local int64_t unfinished_reads_of_thread = 0;

class read_counters final : public rocksdb::Statistics {
public:
  read_counters() { set_stats_level(rocksdb::kExceptHistogramOrTimers); }

  const char* Name() const override { return "read_counters"; }

  void recordTick(uint32_t ticker, uint64_t count) override {
    if (ticker == rocksdb::BLOCK_CACHE_MISS ||
        ticker == rocksdb::NO_FILE_ERRORS)
      unfinished_reads_of_thread += static_cast<int64_t>(count);
    else if (ticker == rocksdb::BLOCK_CACHE_ADD)
      unfinished_reads_of_thread -= static_cast<int64_t>(count);
  }

  // Nothing else is recorded.
  uint64_t getTickerCount(uint32_t) const override { return 0; }
  uint64_t getAndResetTickerCount(uint32_t) override { return 0; }
  void setTickerCount(uint32_t, uint64_t) override {}
  void histogramData(uint32_t, rocksdb::HistogramData*) const override {}
  void recordInHistogram(uint32_t, uint64_t) override {}
  bool HistEnabledForType(uint32_t) const override { return false; }
};

} // namespace

std::shared_ptr<rocksdb::Statistics> rocks_read_counters() {
  return iterators_drop_errors ? std::make_shared<read_counters>() : nullptr;
}

int64_t rocks_read_check::unfinished_reads() {
  return unfinished_reads_of_thread;
}

} // namespace queen::persistence
