#include "persistence/rocks_files.hpp"

#include "persistence/posix_disk.hpp"
#include "persistence/rocks_logger.hpp"

#include <rocksdb/file_system.h>

#include <tuple>

#include <sys/stat.h>

namespace queen::persistence {

namespace {

using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

/// RocksDB makes its files readable for everybody and has no option for that.
class private_files final : public rocksdb::FileSystemWrapper {
public:
  using FileSystemWrapper::FileSystemWrapper;

  const char* Name() const override { return "private_files"; }

  IOStatus NewWritableFile(const std::string& path, const FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* made,
                           IODebugContext* debug) override {
    return closed(path, private_file_mode,
                  target()->NewWritableFile(path, options, made, debug));
  }
  IOStatus NewRandomRWFile(const std::string& path, const FileOptions& options,
                           std::unique_ptr<rocksdb::FSRandomRWFile>* made,
                           IODebugContext* debug) override {
    return closed(path, private_file_mode,
                  target()->NewRandomRWFile(path, options, made, debug));
  }
  IOStatus NewLogger(const std::string& path, const IOOptions&,
                     std::shared_ptr<rocksdb::Logger>* made,
                     IODebugContext* debug) override {
    std::unique_ptr<rocksdb::FSWritableFile> file;
    auto opened = NewWritableFile(path, FileOptions{}, &file, debug);
    if (opened.ok())
      *made = rocks_logger(std::move(file));
    return opened;
  }
  IOStatus LockFile(const std::string& path, const IOOptions& options,
                    rocksdb::FileLock** lock, IODebugContext* debug) override {
    return closed(path, private_file_mode,
                  target()->LockFile(path, options, lock, debug));
  }
  IOStatus CreateDir(const std::string& path, const IOOptions& options,
                     IODebugContext* debug) override {
    return closed(path, private_directory_mode,
                  target()->CreateDir(path, options, debug));
  }

private:
  /// Files are empty when they are made, so nobody reads one in between. Some
  /// file systems have no modes; they hold stores all the same.
  static IOStatus closed(const std::string& path, mode_t mode, IOStatus made) {
    if (made.ok())
      std::ignore = ::chmod(path.c_str(), mode);
    return made;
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
