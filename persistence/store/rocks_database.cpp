#include "persistence/store/rocks_database.hpp"

#include "persistence/store/blob_collection.hpp"
#include "persistence/store/level0_merge.hpp"
#include "persistence/store/rocks_manifest.hpp"
#include "persistence/store/rocks_options.hpp"

#include <rocksdb/sst_file_reader.h>

#include <algorithm>
#include <filesystem>
#include <system_error>

namespace queen::persistence {

namespace {

namespace fs = std::filesystem;

errc code_of(const rocksdb::Status& status) {
  // A file of the store that is gone is damage, not a failing disk.
  if (status.IsCorruption() || status.IsPathNotFound() || status.IsNotFound())
    return errc::damaged;
  // For example the database of another program.
  if (status.IsNotSupported() || status.IsInvalidArgument())
    return errc::recovery_needed;
  return errc::io_failed;
}

/// Reads a table by itself, past the block cache.
rocksdb::Status verify_table(const std::string& path) {
  rocksdb::SstFileReader reader{rocksdb::Options{}};
  const auto opened = reader.Open(path);
  return opened.ok() ? reader.VerifyChecksum() : opened;
}

/// The first table that cannot be read by itself; empty: each can.
std::string unreadable_table(const std::string& directory) {
  std::error_code failed;
  for (const auto& entry : fs::directory_iterator{directory, failed})
    if (entry.path().extension() == ".sst" &&
        !verify_table(entry.path().string()).ok())
      return entry.path().string();
  return {};
}

error failure(const std::string& directory, const rocksdb::Status& status) {
  auto text = status.ToString();
  // RocksDB looks for a table that is missing under its old extension too, and
  // then names only that one.
  constexpr std::string_view old_extension = ".ldb";
  if (auto at = text.find(old_extension); at != std::string::npos)
    text.replace(at, old_extension.size(), ".sst");
  auto code = code_of(status);
  // A corrupt table is reported as the manifest's fault while that is read. A
  // table's footer has no checksum, so a flip there may look like an
  // unsupported format.
  if ((status.IsCorruption() && text.find(".sst") == std::string::npos) ||
      code == errc::recovery_needed)
    if (auto table = unreadable_table(directory); !table.empty()) {
      text += ", because of " + table;
      code = errc::damaged;
    }
  return {code, "store " + directory + ": " + text};
}

/// RocksDB takes a directory without CURRENT for a new store and would begin an
/// empty one beside the tables of the old. A crash while a store is created
/// leaves no table behind, so tables without CURRENT are damage.
result<void> check_current(const std::string& directory) {
  std::error_code failed;
  if (fs::exists(fs::path{directory} / "CURRENT", failed))
    return {};
  for (const auto& entry : fs::directory_iterator{directory, failed})
    if (entry.path().extension() == ".sst")
      return error{errc::damaged, "store " + directory +
                                    ": CURRENT is missing beside " +
                                    entry.path().filename().string()};
  return {};
}

} // namespace

rocks_database::rocks_database(std::unique_ptr<rocksdb::DB> db,
                               std::string directory,
                               std::shared_ptr<file_listener> files,
                               std::shared_ptr<background_errors> errors)
  : db_(std::move(db)), directory_(std::move(directory)),
    files_(std::move(files)), errors_(std::move(errors)) {
  files_->start([this] { adjust_compactions(); });
}

rocks_database::~rocks_database() {
  reclaimer_.stop();
  files_->stop();
  if (!discarded_)
    return;
  // Nobody will read what the close would flush.
  db_->SetDBOptions({{"avoid_flush_during_shutdown", "true"}});
  db_.reset();
  // What stays behind is removed when the store is opened next.
  std::error_code failed;
  fs::remove_all(directory_, failed);
}

void rocks_database::adjust_compactions() {
  set_age_cutoff(*db_); // first, because set_merge may start a compaction
  set_merge(*db_, choose_merge(merge_conditions_of(*db_)));
  if (must_copy_alone(*db_))
    reclaimer_.request_blobs();
}

error rocks_database::failure(const rocksdb::Status& status) const {
  return queen::persistence::failure(directory_, status);
}

error rocks_database::unreported_failure(std::string_view lower,
                                         std::string_view upper) const {
  std::vector<rocksdb::LiveFileMetaData> tables;
  db_->GetLiveFilesMetaData(&tables);
  for (const auto& table : tables) {
    if (table.largestkey < lower ||
        (!upper.empty() && table.smallestkey > upper))
      continue;
    const auto status = verify_table(directory_ + table.name);
    // A compaction may have removed the table meanwhile.
    if (!status.ok() && (!status.IsPathNotFound() || is_live(table.name)))
      return failure(status);
  }
  return {errc::io_failed, "store " + directory_ +
                             ": a read of a table failed, and succeeded when "
                             "it was repeated. Check the disk"};
}

bool rocks_database::is_live(const std::string& table_name) const {
  std::vector<rocksdb::LiveFileMetaData> tables;
  db_->GetLiveFilesMetaData(&tables);
  return std::any_of(tables.begin(), tables.end(), [&](const auto& table) {
    return table.name == table_name;
  });
}

result<std::shared_ptr<rocks_database>>
open_rocks_database(const std::string& directory,
                    const shared_resources& shared, compactions mode) {
  TRY(check_current(directory));
  TRY(check_rocks_manifest(directory));
  auto options = rocks_options(shared, last_merge(directory));
  auto files = std::make_shared<file_listener>();
  auto errors = std::make_shared<background_errors>();
  options.listeners = {files, errors};
  options.disable_auto_compactions = mode == compactions::disabled;
  rocksdb::DB* opened = nullptr;
  const auto status = rocksdb::DB::Open(options, directory, &opened);
  std::unique_ptr<rocksdb::DB> db{opened};
  if (!status.ok())
    return failure(directory, status);
  return std::make_shared<rocks_database>(std::move(db), directory,
                                          std::move(files), std::move(errors));
}

} // namespace queen::persistence
