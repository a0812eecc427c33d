#include "persistence/store/rocks/level0_merge.hpp"

#include "persistence/disk/posix_disk.hpp"

#include <rocksdb/utilities/options_util.h>

#include <filesystem>
#include <fstream>
#include <optional>

namespace queen::persistence {

namespace {

constexpr uint64_t large_store_bytes = 512 << 20; // of tables
constexpr auto files_option = "level0_file_num_compaction_trigger";

// RocksDB records its options at every change. Its own parser would also
// construct the plug-ins that the file names.
std::optional<level0_merge> recorded_merge(const std::string& directory) {
  std::string name;
  if (!rocksdb::GetLatestOptionsFileName(directory, rocksdb::Env::Default(),
                                         &name)
         .ok())
    return std::nullopt;
  const auto prefix = std::string{files_option} + "=";
  std::ifstream file{directory + "/" + name};
  for (std::string option; file >> option;)
    if (option.starts_with(prefix))
      return option == prefix + std::to_string(large_merge.files) ? large_merge
                                                                  : small_merge;
  return std::nullopt;
}

uint64_t table_bytes_in(const std::string& directory) {
  uint64_t sum = 0;
  std::error_code failed; // opening the store reports it
  for (const auto& file :
       std::filesystem::directory_iterator{directory, failed})
    if (const auto bytes = file.file_size(failed);
        !failed && file.path().extension() == ".sst")
      sum += bytes;
  return sum;
}

} // namespace

level0_merge choose_merge(const merge_conditions& store) {
  // Far more than the merges need, so that the last large one still fits.
  constexpr uint64_t free_bytes_min = uint64_t{8} << 30;
  // An overdue merge writes about 900 MiB, and two stores can compact at once.
  constexpr uint64_t change_bytes_min = uint64_t{2} << 30;
  constexpr int open_files_min = 256;
  if (store.free_bytes < change_bytes_min)
    return store.current;
  const bool large = store.table_bytes >= large_store_bytes &&
                     store.free_bytes >= free_bytes_min &&
                     store.open_files_max >= open_files_min;
  return large ? large_merge : small_merge;
}

level0_merge last_merge(const std::string& directory) {
  if (const auto recorded = recorded_merge(directory))
    return *recorded;
  return table_bytes_in(directory) < large_store_bytes ? small_merge
                                                       : large_merge;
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
