#include "actors/node/backup/store_copier.hpp"

#include <algorithm>

namespace queen::actors {

namespace {

constexpr uint64_t chunk_bytes = 1 << 20;
// Synced this often, so that the log's own syncs never wait for much of it.
constexpr uint64_t copy_sync_bytes = 8 * chunk_bytes;

/// Fills `buffer`; a short read is an error.
result<void> read_fully(persistence::file& from, uint64_t position,
                        std::string& buffer, const std::string& path) {
  auto bytes_read = TRY(from.read_at(position, buffer));
  if (bytes_read != buffer.size())
    return error{errc::io_failed, path + ": unexpected end of file at byte " +
                                    std::to_string(position + bytes_read)};
  return {};
}

} // namespace

result<void> store_copier::begin(const std::vector<snapshot_file>& files) {
  files_ = files;
  TRY(to_.disk.make_directory(to_.directory));
  const auto entries = TRY(to_.disk.list(to_.directory));
  if (!entries.empty())
    return error{errc::io_failed, to_.directory + " is not empty"};
  return check_free_space();
}

result<bool> store_copier::step() {
  if (copied_.size() < files_.size())
    TRY(copy_chunk(files_[copied_.size()]));
  if (copied_.size() < files_.size())
    return false;
  TRY(to_.disk.sync_directory(to_.directory));
  return true;
}

result<void> store_copier::copy_chunk(const snapshot_file& source) {
  const auto path = from_.directory + "/" + source.name;
  if (!source_) {
    source_ = TRY(from_.disk.open(path));
    target_ = TRY(to_.disk.create(to_.directory + "/" + source.name));
    position_ = 0;
  }
  chunk_.resize(std::min(chunk_bytes, source.bytes - position_));
  TRY(read_fully(*source_, position_, chunk_, path));
  sum_.add(chunk_);
  if (!chunk_.empty())
    TRY(target_->write_at(position_, chunk_));
  position_ += chunk_.size();
  const bool finished = position_ == source.bytes;
  if (!finished && position_ % copy_sync_bytes != 0)
    return {};
  TRY(target_->sync());
  if (finished) {
    source_.reset();
    target_.reset();
    copied_.push_back({source.name, source.bytes, sum_.take()});
  }
  return check_free_space();
}

result<void> store_copier::check_free_space() const {
  const auto used = TRY(to_.disk.used_percent(to_.directory));
  if (used >= full_percent_)
    return error{errc::storage_full,
                 to_.directory +
                   ": the disk has reached QUEEN_RAFT_DISK_HIGH_PCT"};
  return {};
}

} // namespace queen::actors
