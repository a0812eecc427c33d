#include "persistence/store/rocks/space_reclaimer.hpp"

#include "persistence/store/rocks/blob_collection.hpp"
#include "persistence/store/rocks/rocks_tombstones.hpp"

#include <algorithm>
#include <utility>

namespace queen::persistence {

namespace {

// A compaction must free this much, and an eighth of what it rewrites.
constexpr uint64_t reclaimed_bytes_min = 1 << 20;
constexpr uint64_t rewritten_per_byte_freed = 8;
// Each pass copies at most a quarter of the blobs (blob_collection.hpp).
constexpr int blob_passes_max = 4;

// One for the process, like RocksDB's threads.
std::mutex copying_alone;

bool worth_rewriting(uint64_t freed_bytes, uint64_t rewritten_bytes) {
  return freed_bytes >= std::max(reclaimed_bytes_min,
                                 rewritten_bytes / rewritten_per_byte_freed);
}

} // namespace

void space_reclaimer::request(const erased_range& erased) {
  const std::lock_guard lock{mutex_};
  pending_[erased.lower.front()].add(erased);
  start_work();
}

void space_reclaimer::request_blobs() {
  const std::lock_guard lock{mutex_};
  blobs_pending_ = true;
  start_work();
}

void space_reclaimer::start_work() {
  if (stopped_ || std::exchange(working_, true))
    return;
  work_ = std::async(std::launch::async, [this] {
    while (const auto next = take_request())
      compact(*next);
  });
}

void space_reclaimer::stop() {
  std::future<void> last; // destroyed, and so awaited, after the unlock
  const std::lock_guard lock{mutex_};
  stopped_ = true;
  last = std::move(work_);
}

// A request that is too small stays pending, and later ones add to it.
std::optional<erased_range> space_reclaimer::take_request() {
  const std::lock_guard lock{mutex_};
  // The largest first, so that a busy table cannot keep the others waiting.
  erased_range* next = nullptr;
  for (auto& [table, range] : pending_)
    if (!stopped_ && range.bytes > (next ? next->bytes : 0) &&
        worth_rewriting(range.bytes, table_bytes(range)))
      next = &range;
  working_ = std::exchange(blobs_pending_, false) || next;
  if (!working_)
    return std::nullopt;
  return next ? std::exchange(*next, {}) : erased_range{};
}

uint64_t space_reclaimer::table_bytes(const erased_range& erased) const {
  const rocksdb::Range range{erased.lower, erased.upper};
  uint64_t bytes = 0;
  db_.GetApproximateSizes(&range, 1, &bytes).PermitUncheckedError();
  return bytes;
}

bool space_reclaimer::has_tombstones(const erased_range& erased) const {
  const rocksdb::Range range{erased.lower, erased.upper};
  rocksdb::TablePropertiesCollection files;
  if (!db_
         .GetPropertiesOfTablesInRange(db_.DefaultColumnFamily(), &range, 1,
                                       &files)
         .ok())
    return true; // the compaction reports the failure
  return std::any_of(files.begin(), files.end(), [&](const auto& file) {
    return may_have_tombstones(*file.second, erased.lower.front());
  });
}

// RocksDB reports a failed compaction with the next write or flush.
void space_reclaimer::compact(const erased_range& erased) {
  if (!erased.empty() && has_tombstones(erased)) {
    rocksdb::CompactRangeOptions options;
    options.canceled = &stopped_;
    // A file that moves to the last level unchanged keeps its tombstones.
    options.bottommost_level_compaction =
      rocksdb::BottommostLevelCompaction::kForceOptimized;
    options.blob_garbage_collection_policy =
      rocksdb::BlobGarbageCollectionPolicy::kDisable;
    const rocksdb::Slice lower{erased.lower}, upper{erased.upper};
    if (!db_.CompactRange(options, &lower, &upper).ok())
      return;
  }
  rewrite_blob_files();
}

// Blob files that hold only garbage are gone by now. The live blobs of the
// others are referenced from anywhere, so moving them compacts all tables.
void space_reclaimer::rewrite_blob_files() {
  for (int pass = 0; pass < blob_passes_max && !stopped_; ++pass) {
    uint64_t garbage = 0, tables = 0;
    db_.GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &tables);
    std::unique_lock turn{copying_alone, std::defer_lock};
    auto files = blob_files_of(db_);
    auto count = files_to_rewrite(db_, files, copying::concurrent);
    if (count < files_to_collect(files)) {
      turn.lock();
      files = blob_files_of(db_);
      count = files_to_rewrite(db_, files, copying::alone);
    }
    for (size_t i = 0; i < count; ++i)
      garbage += files[i].garbage_bytes;
    if (!worth_rewriting(garbage, tables))
      return;
    rocksdb::CompactRangeOptions options;
    options.canceled = &stopped_;
    options.bottommost_level_compaction =
      rocksdb::BottommostLevelCompaction::kForceOptimized;
    options.blob_garbage_collection_policy =
      rocksdb::BlobGarbageCollectionPolicy::kForce;
    options.blob_garbage_collection_age_cutoff =
      age_cutoff(count, files.size());
    if (!db_.CompactRange(options, nullptr, nullptr).ok())
      return;
  }
}

} // namespace queen::persistence
