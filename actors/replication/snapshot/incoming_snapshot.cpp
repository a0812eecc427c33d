#include "actors/replication/snapshot/incoming_snapshot.hpp"

#include "actors/replication/applier/applier_state.hpp"
#include "actors/replication/snapshot/same_cluster.hpp"
#include "config/ensure.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace queen::actors {

namespace {

// Synced this often, so that the log's own syncs never wait for much of it.
constexpr uint64_t sync_bytes = 8 << 20;

} // namespace

result<void> incoming_snapshot::check_free_space() {
  const auto available = TRY(disk_.space(directory_)).available;
  const auto remaining = total_bytes_ - std::min(total_bytes_, written_bytes_);
  const auto needed =
    remaining + (shrinks_store_ ? shrinking_headroom_bytes : headroom_bytes);
  if (remaining == 0 || needed <= available)
    return {};
  return error{
    errc::storage_full,
    fmt::format("{}: not enough disk space for a snapshot: it needs {} MiB, "
                "and {} MiB are free. Enlarge the disk or remove other files "
                "from it. If all other members are healthy, you can instead "
                "stop this node, empty its data directory and start it again",
                directory_, (needed >> 20) + 1, available >> 20)};
}

result<void> incoming_snapshot::begin(const std::vector<snapshot_file>& files,
                                      uint64_t store_bytes) {
  TRY(drop());
  total_bytes_ = written_bytes_ = 0;
  for (const auto& file : files)
    total_bytes_ += file.bytes;
  shrinks_store_ = total_bytes_ < store_bytes;
  TRY(disk_.make_directory(directory_));
  // Those that are empty need nothing else.
  for (auto& file : files)
    TRY(disk_.create(directory_ + "/" + file.name));
  return check_free_space();
}

result<void> incoming_snapshot::write(const std::string& name,
                                      uint64_t position, std::string_view bytes,
                                      bool ends_file) {
  if (!open_ || name_ != name) {
    auto opened = TRY(disk_.open(directory_ + "/" + name));
    open_ = std::move(opened);
    name_ = name;
  }
  TRY(open_->write_at(position, bytes));
  written_bytes_ += bytes.size();
  unsynced_ += bytes.size();
  if (!ends_file && unsynced_ < sync_bytes)
    return {};
  TRY(open_->sync());
  unsynced_ = 0;
  if (ends_file)
    open_.reset();
  return check_free_space();
}

result<void> incoming_snapshot::drop() {
  open_.reset();
  unsynced_ = 0;
  // Never a store in use: an installed snapshot has left this directory.
  ENSURE(persistence::parent_of(directory_).ends_with("snapshots"));
  return disk_.remove_directory(directory_);
}

result<incoming_snapshot::last_entry>
incoming_snapshot::check(const store_opener& open, persistence::store& held) {
  TRY(disk_.sync_directory(directory_));
  auto opened = TRY(open(directory_));
  TRY(opened->verify());
  if (auto same = persistence::catch_read_failure(
        [&] { return check_same_cluster(held, *opened); });
      !same)
    return same.reason();
  applier_state holds{*opened};
  TRY(holds.load());
  return last_entry{holds.applied_index(), holds.applied_term(), holds.level()};
}

} // namespace queen::actors
