#include "persistence/store/rocks/rocks_files.hpp"

#include "persistence/disk/posix_disk.hpp"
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

/// RocksDB creates world-readable files and has no option to change that.
class private_files final : public rocksdb::FileSystemWrapper {
public:
  using FileSystemWrapper::FileSystemWrapper;

  const char* Name() const override { return "private_files"; }

  IOStatus NewWritableFile(const std::string& path, const FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* created,
                           IODebugContext* debug) override {
    return restrict_mode(
      path, private_file_mode,
      target()->NewWritableFile(path, options, created, debug));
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
