#include "persistence/store/rocks/blob_collection.hpp"

#include "persistence/disk/posix_disk.hpp"
#include "persistence/store/rocks/rocks_options.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::persistence {

namespace {

constexpr uint64_t copied_per_byte_freed = 3;
// Removing a file counts as freeing this much, so that small files are merged.
constexpr uint64_t file_overhead_bytes = 1 << 20;
// Copies need space before the originals are deleted. One compaction copies at
// most a quarter of all bytes, or `copied_bytes_min` in a small store.
constexpr uint64_t copied_divisor = 4, copied_bytes_min = 256 << 20;
// A blob file of 64 MiB, whose last row may exceed that size.
constexpr uint64_t shared_copy_bytes_min = 128 << 20;
// The size of a log segment on a full disk.
constexpr uint64_t log_headroom_bytes = 4 << 20;

/// The number of files at which the benefit exceeds the cost by the most.
size_t best_prefix(std::span<const blob_file> files) {
  size_t best = 0;
  uint64_t benefit = 0, cost = 0; // of the files after `best`
  for (size_t i = 0; i < files.size(); ++i) {
    benefit +=
      (files[i].garbage_bytes + file_overhead_bytes) * copied_per_byte_freed;
    cost += files[i].live_bytes;
    if (benefit > cost) {
      best = i + 1;
      benefit = cost = 0;
    }
  }
  return best;
}

} // namespace

std::vector<blob_file> blob_files_of(rocksdb::DB& db) {
  rocksdb::ColumnFamilyMetaData metadata;
  db.GetColumnFamilyMetaData(&metadata);
  std::vector<blob_file> out;
  out.reserve(metadata.blob_files.size());
  for (const auto& file : metadata.blob_files)
    out.push_back({file.total_blob_bytes - file.garbage_blob_bytes,
                   file.garbage_blob_bytes});
  return out;
}

double age_cutoff(size_t count, size_t total) {
  // RocksDB rounds down.
  return count == 0 ? 0
                    : std::min(1.0, (static_cast<double>(count) + 0.5) /
                                      static_cast<double>(total));
}

size_t files_to_collect(std::span<const blob_file> oldest_first) {
  uint64_t live = 0, garbage = 0;
  for (const auto& file : oldest_first) {
    live += file.live_bytes;
    garbage += file.garbage_bytes;
  }
  // RocksDB starts a compaction for garbage alone only if that may take all
  // files of the table.
  const auto target =
    garbage >= live ? oldest_first.size() : best_prefix(oldest_first);
  const auto copy_budget =
    std::max(copied_bytes_min, (live + garbage) / copied_divisor);
  size_t count = 0;
  for (uint64_t copied = 0; count < target && copied < copy_budget; ++count)
    copied += oldest_first[count].live_bytes;
  return count;
}

size_t files_that_fit(std::span<const blob_file> oldest_first,
                      uint64_t free_bytes) {
  size_t count = 0;
  for (const auto& file : oldest_first) {
    if (file.live_bytes > free_bytes)
      break;
    free_bytes -= file.live_bytes;
    ++count;
  }
  return count;
}

uint64_t copy_allowance(uint64_t free_bytes, copying mode) {
  if (const auto share = free_bytes / compaction_threads;
      share >= shared_copy_bytes_min)
    return share;
  return mode == copying::alone ? free_bytes : 0;
}

size_t files_to_rewrite(rocksdb::DB& db,
                        std::span<const blob_file> oldest_first, copying mode) {
  uint64_t tables = 0, unflushed = 0;
  db.GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &tables);
  db.GetIntProperty(rocksdb::DB::Properties::kCurSizeAllMemTables, &unflushed);
  const auto reserved = log_headroom_bytes + unflushed +
                        std::min(tables, db.GetOptions().max_compaction_bytes);
  const auto space = posix_disk{}.space(db.GetName());
  if (!space || space->available < reserved)
    return 0;
  const auto share = copy_allowance(space->available - reserved, mode);
  return std::min(files_to_collect(oldest_first),
                  files_that_fit(oldest_first, share));
}

void set_age_cutoff(rocksdb::DB& db) {
  const auto files = blob_files_of(db);
  const auto target = files_to_rewrite(db, files, copying::concurrent);
  const auto total = static_cast<double>(files.size());
  const auto cutoff = db.GetOptions().blob_garbage_collection_age_cutoff;
  if (static_cast<size_t>(cutoff * total) == target)
    return;
  const auto share = age_cutoff(target, files.size());
  // A failing disk is reported by the next flush.
  db.SetOptions({{"blob_garbage_collection_age_cutoff", fmt::to_string(share)}})
    .PermitUncheckedError();
}

bool must_copy_alone(rocksdb::DB& db) {
  const auto files = blob_files_of(db);
  return !db.GetOptions().disable_auto_compactions &&
         files_to_rewrite(db, files, copying::concurrent) <
           files_to_rewrite(db, files, copying::alone);
}

} // namespace queen::persistence
