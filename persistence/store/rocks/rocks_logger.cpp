#include "persistence/store/rocks/rocks_logger.hpp"

#include <array>
#include <cstdio>
#include <mutex>

namespace queen::persistence {

namespace {

// Longer lines are truncated.
constexpr size_t line_bytes_max = 4096;

class lossy_logger final : public rocksdb::Logger {
public:
  explicit lossy_logger(std::unique_ptr<rocksdb::FSWritableFile> file)
    : file_(std::move(file)) {}

  using Logger::Logv;
  void Logv(const char* format, va_list values) override {
    std::array<char, line_bytes_max> text{};
    if (std::vsnprintf(text.data(), text.size(), format, values) < 0)
      return;
    std::string line{text.data()};
    if (!line.ends_with('\n'))
      line += '\n';
    const std::lock_guard lock{mutex_};
    if (file_->Append(line, {}, nullptr).ok())
      bytes_ += line.size();
  }

  size_t GetLogFileSize() const override {
    const std::lock_guard lock{mutex_};
    return bytes_;
  }

private:
  mutable std::mutex mutex_;
  const std::unique_ptr<rocksdb::FSWritableFile> file_;
  size_t bytes_ = 0;
};

} // namespace

std::shared_ptr<rocksdb::Logger>
rocks_logger(std::unique_ptr<rocksdb::FSWritableFile> file) {
  return std::make_shared<lossy_logger>(std::move(file));
}

} // namespace queen::persistence
