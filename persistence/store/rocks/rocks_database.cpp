#include "persistence/store/rocks/rocks_database.hpp"

#include "persistence/disk/posix_disk.hpp"
#include "persistence/store/flush_space.hpp"
#include "persistence/store/rocks/blob_collection.hpp"
#include "persistence/store/rocks/level0_merge.hpp"
#include "persistence/store/rocks/rocks_flush_size.hpp"
#include "persistence/store/rocks/rocks_manifest.hpp"
#include "persistence/store/rocks/rocks_options.hpp"
#include "persistence/store/rocks/store_files.hpp"

#include <rocksdb/sst_file_reader.h>

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <tuple>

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
  if ((status.IsCorruption() && !text.contains(".sst")) ||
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

/// A compaction cannot remove its inputs while a lookup or a query of metadata
/// still uses them, and RocksDB looks again only after its next background job.
/// An idle store has none. Enabling deletions makes it look now.
template <class Database>
void remove_obsolete_files(Database& db) {
  db.DisableFileDeletions().PermitUncheckedError();
  // Before RocksDB 9, the default would also end a checkpoint's protection.
  if constexpr (requires { db.EnableFileDeletions(false); })
    db.EnableFileDeletions(/*force=*/false).PermitUncheckedError();
  else
    db.EnableFileDeletions().PermitUncheckedError();
}

} // namespace

rocks_database::rocks_database(std::unique_ptr<rocksdb::DB> db,
                               std::string directory,
                               std::shared_ptr<file_listener> files,
                               std::shared_ptr<background_errors> errors,
                               std::shared_ptr<flush_gate> gate)
  : db_(std::move(db)), directory_(std::move(directory)),
    files_(std::move(files)), errors_(std::move(errors)),
    gate_(std::move(gate)) {
  files_->start([this] {
    adjust_compactions();
    remove_obsolete_files(*db_);
  });
}

rocks_database::~rocks_database() {
  const bool flushes = !discarded_ && check_flush_space();
  gate_->close();
  suspended_flushes_.clear(); // waits for them
  purge_.stop();
  reclaimer_.stop();
  files_->stop();
  if (!flushes)
    db_->SetDBOptions({{"avoid_flush_during_shutdown", "true"}});
  db_.reset();
  if (!discarded_)
    return;
  // What stays behind is removed when the store is opened next.
  std::ignore = remove_store_files(directory_);
}

uint64_t rocks_database::unflushed_bytes() const {
  uint64_t bytes = 0;
  db_->GetIntProperty(rocksdb::DB::Properties::kCurSizeAllMemTables, &bytes);
  return bytes;
}

uint64_t rocks_database::flush_bytes() const {
  const auto at_most = unflushed_bytes();
  return std::min(at_most, gate_->delayed_bytes() +
                             predict_flush_bytes(*db_).value_or(at_most));
}

result<void> rocks_database::check_flush_space() const {
  if (gate_->is_suspended())
    return flush_suspended(directory_);
  const auto missing = bytes_missing_to_flush(
    unflushed_bytes(), [this] { return flush_bytes(); },
    posix_disk{}.space(directory_));
  return missing == 0 ? result<void>{} : no_space_to_flush(directory_, missing);
}

result<void> rocks_database::flush() {
  TRY(check_flush_space());
  const flush_gate::bypass waiting{*gate_};
  // On its own thread, because a suspended flush must not block the caller.
  auto flushed = std::async(std::launch::async, [this] {
    rocksdb::FlushOptions options;
    options.wait = true;
    // Without this RocksDB waits for a quiet moment first; the caller is about
    // to cut the raft log and wants the flush now.
    options.allow_write_stall = true;
    // It may start a compaction, and the disk may have filled meanwhile.
    set_age_cutoff(*db_);
    return db_->Flush(options);
  });
  using namespace std::chrono_literals;
  while (flushed.wait_for(100ms) != std::future_status::ready) {
    if (!gate_->is_suspended())
      continue;
    // If it fails later, `errors_` reports that.
    const std::lock_guard lock{suspended_mutex_};
    std::erase_if(suspended_flushes_, [](const auto& earlier) {
      return earlier.wait_for(0ms) == std::future_status::ready;
    });
    suspended_flushes_.push_back(std::move(flushed));
    return flush_suspended(directory_);
  }
  return outcome(flushed.get());
}

void rocks_database::reclaim(const erased_range& erased) {
  reclaimer_.request(erased);
  files_->files_changed(); // for remove_obsolete_files
}

result<void> rocks_database::purge() {
  files_->files_changed(); // for remove_obsolete_files
  return purge_.advance();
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
  auto errors = std::make_shared<background_errors>(
    [directory, report = shared.on_compaction_failed](const auto& status) {
      report("store " + directory +
             ": a compaction failed and is retried when the disk has space: " +
             status.ToString());
    });
  auto gate = std::make_shared<flush_gate>(shared.on_flush_delayed);
  options.listeners = {files, errors, gate};
  options.disable_auto_compactions = mode == compactions::disabled;
  rocksdb::DB* opened = nullptr;
  const auto status = rocksdb::DB::Open(options, directory, &opened);
  std::unique_ptr<rocksdb::DB> db{opened};
  if (!status.ok())
    return failure(directory, status);
  return std::make_shared<rocks_database>(std::move(db), directory,
                                          std::move(files), std::move(errors),
                                          std::move(gate));
}

} // namespace queen::persistence
