#include "persistence/store/level0_merge.hpp"

#include "persistence/disk/posix_disk.hpp"

#include <rocksdb/utilities/options_util.h>

#include <fstream>

namespace queen::persistence {

namespace {

constexpr auto files_option = "level0_file_num_compaction_trigger";

} // namespace

level0_merge choose_merge(const merge_conditions& store) {
  constexpr uint64_t table_bytes_min = 512 << 20;
  // Far more than the merges need, so that the last large one still fits.
  constexpr uint64_t free_bytes_min = uint64_t{8} << 30;
  constexpr int open_files_min = 256;
  if (store.free_bytes < 2 * large_merge.bytes)
    return store.current;
  const bool large = store.table_bytes >= table_bytes_min &&
                     store.free_bytes >= free_bytes_min &&
                     store.open_files_max >= open_files_min;
  return large ? large_merge : small_merge;
}

// RocksDB records its options at every change. Its own parser would also
// construct the plug-ins that the file names.
level0_merge last_merge(const std::string& directory) {
  std::string name;
  if (!rocksdb::GetLatestOptionsFileName(directory, rocksdb::Env::Default(),
                                         &name)
         .ok())
    return small_merge;
  const auto large = files_option + ("=" + std::to_string(large_merge.files));
  std::ifstream file{directory + "/" + name};
  for (std::string option; file >> option;)
    if (option == large)
      return large_merge;
  return small_merge;
}

merge_conditions merge_conditions_of(rocksdb::DB& db) {
  merge_conditions out;
  db.GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize,
                    &out.table_bytes);
  // A disk that cannot be measured may be full.
  const auto space = posix_disk{}.space(db.GetName());
  out.free_bytes = space ? space->available : 0;
  out.open_files_max = db.GetDBOptions().max_open_files;
  if (db.GetOptions().level0_file_num_compaction_trigger == large_merge.files)
    out.current = large_merge;
  return out;
}

void set_merge(rocksdb::DB& db, const level0_merge& merge) {
  using std::to_string;
  if (db.GetOptions().level0_file_num_compaction_trigger == merge.files)
    return;
  // A failing disk is reported by the next flush.
  db.SetOptions(
      {{files_option, to_string(merge.files)},
       {"level0_slowdown_writes_trigger", to_string(merge.slowdown_files())},
       {"level0_stop_writes_trigger", to_string(merge.stop_files())},
       {"max_bytes_for_level_base", to_string(merge.bytes)}})
    .PermitUncheckedError();
}

} // namespace queen::persistence
