#include "persistence/store/level0_merge.hpp"

#include "persistence/disk/posix_disk.hpp"

#include <filesystem>

namespace queen::persistence {

namespace {

constexpr uint64_t large_store_bytes = 512 << 20; // of tables

} // namespace

level0_merge choose_merge(const merge_conditions& store) {
  // Far more than the merges need, so that the last large one still fits.
  constexpr uint64_t free_bytes_min = uint64_t{8} << 30;
  constexpr int open_files_min = 256;
  if (store.table_bytes < large_store_bytes ||
      store.open_files_max < open_files_min)
    return small_merge;
  const bool must_wait = store.level0_files > small_merge.files &&
                         store.free_bytes < 2 * large_merge.bytes;
  return store.free_bytes >= free_bytes_min || must_wait ? large_merge
                                                         : small_merge;
}

level0_merge initial_merge(const std::string& directory) {
  uint64_t table_bytes = 0;
  std::error_code failed; // opening the store reports it
  for (const auto& file :
       std::filesystem::directory_iterator{directory, failed})
    if (const auto bytes = file.file_size(failed);
        !failed && file.path().extension() == ".sst")
      table_bytes += bytes;
  return table_bytes < large_store_bytes ? small_merge : large_merge;
}

merge_conditions merge_conditions_of(rocksdb::DB& db) {
  merge_conditions out;
  db.GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize,
                    &out.table_bytes);
  // A disk that cannot be measured may be full.
  const auto space = posix_disk{}.space(db.GetName());
  out.free_bytes = space ? space->available : 0;
  out.open_files_max = db.GetDBOptions().max_open_files;
  if (std::string files; db.GetProperty(
        rocksdb::DB::Properties::kNumFilesAtLevelPrefix + "0", &files))
    out.level0_files = std::stoi(files);
  return out;
}

void set_merge(rocksdb::DB& db, const level0_merge& merge) {
  using std::to_string;
  if (db.GetOptions().level0_file_num_compaction_trigger == merge.files)
    return;
  // A failing disk is reported by the next flush.
  db.SetOptions(
      {{"level0_file_num_compaction_trigger", to_string(merge.files)},
       {"level0_slowdown_writes_trigger", to_string(merge.slowdown_files())},
       {"level0_stop_writes_trigger", to_string(merge.stop_files())},
       {"max_bytes_for_level_base", to_string(merge.bytes)}})
    .PermitUncheckedError();
}

} // namespace queen::persistence
