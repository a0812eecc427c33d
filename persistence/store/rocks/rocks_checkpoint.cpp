#include "persistence/store/rocks/rocks_checkpoint.hpp"

#include <rocksdb/utilities/checkpoint.h>
#include <rocksdb/utilities/stackable_db.h>

namespace queen::persistence {

namespace {

/// Before RocksDB lists its write-ahead logs, it waits until no thread looks
/// for obsolete files. A closing iterator that finds none does not wake it
/// (RocksDB pull request 14069), so on an idle store it would wait forever.
class database_without_wal final : public rocksdb::StackableDB {
public:
  explicit database_without_wal(rocksdb::DB& db)
    : StackableDB(std::shared_ptr<rocksdb::DB>{&db, [](rocksdb::DB*) {}}) {}

  // The checkpoint has disabled file deletions.
  rocksdb::Status GetLiveFilesStorageInfo(
    const rocksdb::LiveFilesStorageInfoOptions&,
    std::vector<rocksdb::LiveFileStorageInfo>* files) override {
    std::vector<std::string> paths;
    uint64_t manifest_bytes = 0;
    auto status =
      GetLiveFiles(paths, &manifest_bytes, /*flush_memtable=*/false);
    for (size_t i = 0; status.ok() && i < paths.size(); ++i) {
      const auto name = paths[i].substr(paths[i].rfind('/') + 1);
      if (name.starts_with("MANIFEST-")) {
        files->push_back(manifest(name, manifest_bytes));
        files->push_back(current_file(name));
      } else if (name != "CURRENT") {
        files->push_back(file_named(name, immutable_type(name)));
        status =
          GetEnv()->GetFileSize(GetName() + "/" + name, &files->back().size);
      }
    }
    return status;
  }

private:
  static rocksdb::FileType immutable_type(std::string_view name) {
    if (name.starts_with("OPTIONS-"))
      return rocksdb::kOptionsFile;
    return name.ends_with(".blob") ? rocksdb::kBlobFile : rocksdb::kTableFile;
  }

  rocksdb::LiveFileStorageInfo file_named(const std::string& name,
                                          rocksdb::FileType type) const {
    rocksdb::LiveFileStorageInfo out;
    out.directory = GetName();
    out.relative_filename = name;
    out.file_type = type;
    return out;
  }

  /// Later records may name files that the copy does not have.
  rocksdb::LiveFileStorageInfo manifest(const std::string& name,
                                        uint64_t bytes) const {
    auto out = file_named(name, rocksdb::kDescriptorFile);
    out.size = bytes;
    out.trim_to_size = true;
    return out;
  }

  /// The one on disk may already name a newer manifest.
  rocksdb::LiveFileStorageInfo
  current_file(const std::string& manifest_name) const {
    auto out = file_named("CURRENT", rocksdb::kCurrentFile);
    out.replacement_contents = manifest_name + "\n";
    out.size = out.replacement_contents.size();
    return out;
  }
};

} // namespace

rocksdb::Status create_rocks_checkpoint(rocksdb::DB& db,
                                        const std::string& directory) {
  database_without_wal source{db};
  rocksdb::Checkpoint* created = nullptr;
  auto status = rocksdb::Checkpoint::Create(&source, &created);
  const std::unique_ptr<rocksdb::Checkpoint> checkpoint{created};
  if (!status.ok())
    return status;
  return checkpoint->CreateCheckpoint(directory,
                                      /*log_size_for_flush=*/UINT64_MAX);
}

} // namespace queen::persistence
