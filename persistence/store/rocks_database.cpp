#include "persistence/store/rocks_database.hpp"

#include "persistence/store/rocks_manifest.hpp"
#include "persistence/store/rocks_options.hpp"

#include <rocksdb/sst_file_reader.h>

#include <filesystem>
#include <system_error>

namespace queen::persistence {

namespace {

namespace fs = std::filesystem;

/// A file of the store that is gone is damage, not a failing disk.
bool is_damage(const rocksdb::Status& status) {
  return status.IsCorruption() || status.IsNotSupported() ||
         status.IsInvalidArgument() || status.IsPathNotFound() ||
         status.IsNotFound();
}

/// The first table that cannot be read by itself; empty: each can.
std::string unreadable_table(const std::string& directory) {
  std::error_code failed;
  for (const auto& entry : fs::directory_iterator{directory, failed}) {
    if (entry.path().extension() != ".sst")
      continue;
    rocksdb::SstFileReader reader{rocksdb::Options{}};
    auto status = reader.Open(entry.path().string());
    if (status.ok())
      status = reader.VerifyChecksum();
    if (!status.ok())
      return entry.path().string();
  }
  return {};
}

error failure(const std::string& directory, const rocksdb::Status& status) {
  auto text = status.ToString();
  // RocksDB looks for a table that is missing under its old extension too, and
  // then names only that one.
  constexpr std::string_view old_extension = ".ldb";
  if (auto at = text.find(old_extension); at != std::string::npos)
    text.replace(at, old_extension.size(), ".sst");
  // A table found damaged while the manifest is read is told as the manifest's.
  if (status.IsCorruption() && text.find(".sst") == std::string::npos)
    if (auto table = unreadable_table(directory); !table.empty())
      text += ", because of " + table;
  return {is_damage(status) ? errc::damaged : errc::io_failed,
          "store " + directory + ": " + text};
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
                               std::shared_ptr<blob_collector> blobs)
  : db_(std::move(db)), directory_(std::move(directory)),
    blobs_(std::move(blobs)) {
  blobs_->start(*db_);
}

rocks_database::~rocks_database() {
  reclaimer_.stop();
  blobs_->stop();
  if (!replaced_)
    return;
  // Nobody will read what the close would flush.
  db_->SetDBOptions({{"avoid_flush_during_shutdown", "true"}});
  db_.reset();
  // What stays behind is removed when the store is opened next.
  std::error_code failed;
  fs::remove_all(directory_, failed);
}

error rocks_database::failure(const rocksdb::Status& status) const {
  return queen::persistence::failure(directory_, status);
}

result<std::shared_ptr<rocks_database>>
open_rocks_database(const std::string& directory,
                    const shared_resources& shared) {
  TRY(check_current(directory));
  TRY(check_rocks_manifest(directory));
  auto options = rocks_options(shared);
  auto blobs = std::make_shared<blob_collector>();
  options.listeners.push_back(blobs);
  rocksdb::DB* opened = nullptr;
  const auto status = rocksdb::DB::Open(options, directory, &opened);
  std::unique_ptr<rocksdb::DB> db{opened};
  if (!status.ok())
    return failure(directory, status);
  return std::make_shared<rocks_database>(std::move(db), directory,
                                          std::move(blobs));
}

} // namespace queen::persistence
