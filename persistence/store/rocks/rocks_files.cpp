#include "persistence/store/rocks/rocks_files.hpp"

#include "persistence/disk/posix_disk.hpp"
#include "persistence/store/rocks/flush_gate.hpp"
#include "persistence/store/rocks/rocks_logger.hpp"

#include <rocksdb/file_system.h>

#include <tuple>

#include <sys/stat.h>

namespace queen::persistence {

namespace {

using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

/// A failed write disables the database, so a flush waits for space instead.
template <class Write>
IOStatus retry_without_space(const std::string& path, Write write) {
  auto status = write();
  if (status.IsNoSpace())
    flush_gate::suspend(path, [&] {
      status = write();
      return !status.IsNoSpace();
    });
  return status;
}

class resumable_file final : public rocksdb::FSWritableFileOwnerWrapper {
public:
  resumable_file(std::unique_ptr<rocksdb::FSWritableFile> file,
                 std::string path)
    : FSWritableFileOwnerWrapper(std::move(file)), path_(std::move(path)) {}

  IOStatus Append(const rocksdb::Slice& data, const IOOptions& options,
                  IODebugContext* debug) override {
    return retry_without_space(path_, [&] {
      auto status = has_failed_
                      ? target()->PositionedAppend(data, size_, options, debug)
                      : target()->Append(data, options, debug);
      if (status.ok())
        size_ += data.size();
      else
        has_failed_ = true;
      return status;
    });
  }
  IOStatus Append(const rocksdb::Slice& data, const IOOptions& options,
                  const rocksdb::DataVerificationInfo&,
                  IODebugContext* debug) override {
    return Append(data, options, debug);
  }

private:
  const std::string path_;
  uint64_t size_ = 0;
  // A failed write may be partial, which leaves the file's offset unknown.
  bool has_failed_ = false;
};

/// Not LOG, which RocksDB also writes while it holds its mutex.
bool is_written_by_flush(std::string_view path) {
  const auto name = path.substr(path.rfind('/') + 1);
  return name.ends_with(".sst") || name.ends_with(".blob") ||
         name.starts_with("MANIFEST");
}

/// RocksDB creates world-readable files and has no option to change that.
class private_files final : public rocksdb::FileSystemWrapper {
public:
  using FileSystemWrapper::FileSystemWrapper;

  const char* Name() const override { return "private_files"; }

  IOStatus NewWritableFile(const std::string& path, const FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* created,
                           IODebugContext* debug) override {
    const auto create = [&] {
      return restrict_mode(
        path, private_file_mode,
        target()->NewWritableFile(path, options, created, debug));
    };
    if (!is_written_by_flush(path))
      return create();
    auto status = retry_without_space(path, create);
    if (status.ok())
      *created = std::make_unique<resumable_file>(std::move(*created), path);
    return status;
  }
  IOStatus NewRandomRWFile(const std::string& path, const FileOptions& options,
                           std::unique_ptr<rocksdb::FSRandomRWFile>* created,
                           IODebugContext* debug) override {
    return restrict_mode(
      path, private_file_mode,
      target()->NewRandomRWFile(path, options, created, debug));
  }
  IOStatus NewLogger(const std::string& path, const IOOptions&,
                     std::shared_ptr<rocksdb::Logger>* created,
                     IODebugContext* debug) override {
    std::unique_ptr<rocksdb::FSWritableFile> file;
    auto opened = NewWritableFile(path, FileOptions{}, &file, debug);
    if (opened.ok())
      *created = rocks_logger(std::move(file));
    return opened;
  }
  IOStatus LockFile(const std::string& path, const IOOptions& options,
                    rocksdb::FileLock** lock, IODebugContext* debug) override {
    return restrict_mode(path, private_file_mode,
                         target()->LockFile(path, options, lock, debug));
  }
  IOStatus CreateDir(const std::string& path, const IOOptions& options,
                     IODebugContext* debug) override {
    return restrict_mode(path, private_directory_mode,
                         target()->CreateDir(path, options, debug));
  }

private:
  /// A new file is empty, so nothing leaks before the chmod. A failure is
  /// ignored because some file systems have no modes.
  static IOStatus restrict_mode(const std::string& path, mode_t mode,
                                IOStatus status) {
    if (status.ok())
      std::ignore = ::chmod(path.c_str(), mode);
    return status;
  }
};

} // namespace

rocksdb::Env* rocks_files() {
  static auto* const files =
    rocksdb::NewCompositeEnv(
      std::make_shared<private_files>(rocksdb::FileSystem::Default()))
      .release();
  return files;
}

} // namespace queen::persistence
