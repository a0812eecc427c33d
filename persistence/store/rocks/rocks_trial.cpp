#include "persistence/store/rocks/rocks_trial.hpp"

#include "persistence/disk/posix_disk.hpp"
#include "persistence/store/rocks/store_files.hpp"

#include <filesystem>

namespace queen::persistence {

namespace {

std::string trial_directory(const std::string& directory) {
  return directory + ".trial";
}

result<void> populate_trial(const std::string& directory,
                            const manifest_tail& tail) {
  namespace fs = std::filesystem;
  const auto trial = trial_directory(directory);
  posix_disk files;
  TRY(files.make_directory(trial));
  const auto names = TRY(files.list(directory));
  for (const auto& name : names) {
    const auto from = fs::absolute(directory) / name;
    const auto to = fs::path{trial} / name;
    std::error_code failed;
    if (name.ends_with(".sst") || name.ends_with(".blob"))
      fs::create_symlink(from, to, failed);
    else if (name == "CURRENT" || name == tail.file_name)
      fs::copy_file(from, to, failed);
    if (!failed && name == tail.file_name)
      fs::resize_file(to, tail.position, failed);
    if (failed)
      return error{errc::io_failed, to.string() + ": " + failed.message()};
  }
  return {};
}

/// RocksDB checks the tables when it opens, but not the blob files.
result<void> check_blob_files(rocksdb::DB& db) {
  rocksdb::ColumnFamilyMetaData metadata;
  db.GetColumnFamilyMetaData(&metadata);
  for (const auto& file : metadata.blob_files)
    if (const auto path = db.GetName() + "/" + file.blob_file_name;
        db.GetEnv()->FileExists(path).IsNotFound())
      return error{errc::damaged, path + " is missing"};
  return {};
}

result<std::shared_ptr<rocks_database>>
try_earlier_state(const std::string& directory, const manifest_tail& tail,
                  const shared_resources& shared) {
  TRY(populate_trial(directory, tail));
  auto opened = TRY(open_rocks_database(trial_directory(directory), shared,
                                        compactions::disabled));
  opened->discard_on_close();
  TRY(check_blob_files(*opened->get()));
  return opened;
}

} // namespace

result<std::shared_ptr<rocks_database>>
open_trial(const std::string& directory, const manifest_tail& tail,
           const shared_resources& shared) {
  auto opened = try_earlier_state(directory, tail, shared);
  if (opened)
    return opened;
  TRY(remove_trial(directory));
  return error{
    opened.reason().code,
    describe(directory, tail) +
      ", and the state before it does not open: " + opened.reason().detail};
}

result<void> remove_trial(const std::string& directory) {
  return remove_store_files(trial_directory(directory));
}

} // namespace queen::persistence
