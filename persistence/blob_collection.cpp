#include "persistence/blob_collection.hpp"

#include <fmt/format.h>
#include <rocksdb/db.h>

#include <algorithm>
#include <utility>

namespace queen::persistence {

namespace {

constexpr uint64_t copied_per_byte_freed = 3;
// A file less counts as so many bytes freed, so small ones are merged.
constexpr uint64_t file_overhead_bytes = 1 << 20;
// Copies need room before their originals go: one compaction copies a part of
// all bytes, or of a small store this many.
constexpr uint64_t copied_part = 4, copied_bytes_min = 256 << 20;

/// The count at which what is freed exceeds the copying by most.
size_t most_gainful(std::span<const blob_file> files) {
  size_t best = 0;
  uint64_t worth = 0, cost = 0; // of the files after `best`
  for (size_t i = 0; i < files.size(); ++i) {
    worth +=
      (files[i].garbage_bytes + file_overhead_bytes) * copied_per_byte_freed;
    cost += files[i].live_bytes;
    if (worth > cost) {
      best = i + 1;
      worth = cost = 0;
    }
  }
  return best;
}

std::vector<blob_file> blob_files_of(rocksdb::DB& db) {
  rocksdb::ColumnFamilyMetaData all;
  db.GetColumnFamilyMetaData(&all);
  std::vector<blob_file> out;
  out.reserve(all.blob_files.size());
  for (const auto& file : all.blob_files)
    out.push_back({file.total_blob_bytes - file.garbage_blob_bytes,
                   file.garbage_blob_bytes});
  return out;
}

void set_age_cutoff(rocksdb::DB& db) {
  const auto files = blob_files_of(db);
  const auto wanted = files_to_collect(files);
  const auto all = static_cast<double>(files.size());
  const auto now = db.GetOptions().blob_garbage_collection_age_cutoff;
  if (static_cast<size_t>(now * all) == wanted)
    return;
  // RocksDB rounds down.
  const auto share =
    wanted == 0 ? 0 : std::min(1.0, (static_cast<double>(wanted) + 0.5) / all);
  // A failing disk is reported by the next flush.
  db.SetOptions({{"blob_garbage_collection_age_cutoff", fmt::to_string(share)}})
    .PermitUncheckedError();
}

} // namespace

size_t files_to_collect(std::span<const blob_file> oldest_first) {
  uint64_t live = 0, garbage = 0;
  for (const auto& file : oldest_first) {
    live += file.live_bytes;
    garbage += file.garbage_bytes;
  }
  // RocksDB starts a compaction for garbage alone only if that may take all
  // files of the table.
  const auto wanted =
    garbage >= live ? oldest_first.size() : most_gainful(oldest_first);
  const auto room = std::max(copied_bytes_min, (live + garbage) / copied_part);
  size_t count = 0;
  for (uint64_t copied = 0; count < wanted && copied < room; ++count)
    copied += oldest_first[count].live_bytes;
  return count;
}

void blob_collector::start(rocksdb::DB& db) {
  {
    const std::lock_guard lock{guard_};
    db_ = &db;
  }
  files_changed();
}

void blob_collector::stop() {
  std::future<void> last; // waits when it ends, after the lock
  const std::lock_guard lock{guard_};
  db_ = nullptr;
  last = std::move(work_);
}

void blob_collector::OnFlushCompleted(rocksdb::DB*,
                                      const rocksdb::FlushJobInfo&) {
  files_changed();
}

void blob_collector::OnCompactionCompleted(rocksdb::DB*,
                                           const rocksdb::CompactionJobInfo&) {
  files_changed();
}

// Not on RocksDB's own thread: a change of options waits for writers, and a
// stalled writer waits for that thread.
void blob_collector::files_changed() {
  const std::lock_guard lock{guard_};
  changed_ = true;
  if (!db_ || std::exchange(working_, true))
    return;
  work_ = std::async(std::launch::async, [this] {
    while (auto* db = take_change())
      set_age_cutoff(*db);
  });
}

rocksdb::DB* blob_collector::take_change() {
  const std::lock_guard lock{guard_};
  working_ = db_ && std::exchange(changed_, false);
  return working_ ? db_ : nullptr;
}

} // namespace queen::persistence
