#include "persistence/store/rocks/rocks_purge.hpp"

#include "persistence/disk/posix_disk.hpp"

#include <rocksdb/metadata.h>

namespace queen::persistence {

static constexpr const char* purged_file_name = "PURGED";

bool rocks_purge::is_done() const {
  return db_.GetEnv()->FileExists(db_.GetName() + "/" + purged_file_name).ok();
}

result<rocks_purge::file_names> rocks_purge::data_files() const {
  const auto names = TRY(posix_disk{}.list(db_.GetName()));
  file_names out;
  for (const auto& name : names)
    if (name.ends_with(".sst") || name.ends_with(".blob"))
      out.insert(name);
  return out;
}

rocks_purge::file_names rocks_purge::live_files() const {
  rocksdb::ColumnFamilyMetaData metadata;
  db_.GetColumnFamilyMetaData(&metadata);
  file_names out;
  const auto add = [&](const std::string& path) {
    out.insert(path.substr(path.rfind('/') + 1));
  };
  for (const auto& level : metadata.levels)
    for (const auto& table : level.files)
      add(table.name);
  for (const auto& blob : metadata.blob_files)
    add(blob.blob_file_name);
  return out;
}

result<rocks_purge::file_names> rocks_purge::compact() {
  const auto before = live_files();
  rocksdb::CompactRangeOptions options;
  options.canceled = &stopped_;
  options.exclusive_manual_compaction = false; // or writes would stall
  options.bottommost_level_compaction =
    rocksdb::BottommostLevelCompaction::kForce;
  options.blob_garbage_collection_policy =
    rocksdb::BlobGarbageCollectionPolicy::kForce;
  options.blob_garbage_collection_age_cutoff = 1;
  const auto failure = [this](const std::string& reason) {
    return error{errc::io_failed,
                 "store " + db_.GetName() + ": the purge failed: " + reason};
  };
  if (const auto status = db_.CompactRange(options, nullptr, nullptr);
      !status.ok())
    return failure(status.ToString());
  auto obsolete = TRY(data_files());
  for (const auto& name : live_files()) {
    if (before.contains(name))
      return failure(name + " was not rewritten; try again");
    obsolete.erase(name);
  }
  return obsolete;
}

result<void> rocks_purge::advance() {
  const std::lock_guard lock{mutex_};
  if (stopped_ || is_done())
    return {};
  if (!obsolete_) {
    if (!compaction_.valid())
      compaction_ =
        std::async(std::launch::async, [this] { return compact(); });
    if (compaction_.wait_for(std::chrono::seconds{0}) !=
        std::future_status::ready)
      return {};
    obsolete_ = TRY(compaction_.get());
  }
  // Readers keep obsolete files. One that has become live was still being
  // written.
  const auto present = TRY(data_files());
  const auto live = live_files();
  for (const auto& name : *obsolete_)
    if (present.contains(name) && !live.contains(name))
      return {};
  posix_disk storage;
  return replace_file(storage, db_.GetName(), purged_file_name, "\n");
}

void rocks_purge::stop() {
  stopped_ = true;
  const std::lock_guard lock{mutex_};
  if (compaction_.valid())
    compaction_.wait();
}

} // namespace queen::persistence
