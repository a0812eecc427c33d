#include "actors/replication/snapshot/outgoing_snapshot.hpp"

#include "actors/replication/applier/applier_state.hpp"
#include "config/ensure.hpp"

#include <xxhash.h>

namespace queen::actors {

outgoing_snapshot::~outgoing_snapshot() {
  // What cannot be removed now is at the next boot.
  open_.reset();
  std::ignore = disk_.remove_directory(directory_);
}

result<void> outgoing_snapshot::make(persistence::store& from,
                                     snapshot_offer& offer) {
  // Only a copy is ever removed here, never the store itself.
  ENSURE(persistence::parent_of(directory_).ends_with("snapshots"));
  TRY(disk_.remove_directory(directory_));
  // Read first: the copy may hold more than this, never less.
  applier_state now{from};
  TRY(now.load());
  offer.index = now.applied_index();
  TRY(from.checkpoint(directory_));
  auto names = TRY(disk_.list(directory_));
  for (auto& name : names) {
    auto opened = TRY(disk_.open(directory_ + "/" + name));
    auto size = TRY(opened->size());
    offer.files.push_back({std::move(name), size});
  }
  return {};
}

result<snapshot_chunk>
outgoing_snapshot::read(const snapshot_offer& offer,
                        const snapshot_sender::piece& which) {
  const auto path = directory_ + "/" + offer.files[which.at.file].name;
  if (!open_ || number_ != which.at.file) {
    auto opened = TRY(disk_.open(path));
    open_ = std::move(opened);
    number_ = which.at.file;
  }
  std::string bytes(which.bytes, '\0');
  auto got = TRY(open_->read_at(which.at.position, bytes));
  if (got != bytes.size())
    return error{errc::io_failed, path + ": unexpected end of file at byte " +
                                    std::to_string(which.at.position + got)};
  snapshot_chunk out;
  out.snapshot = offer.snapshot;
  out.file = which.at.file;
  out.position = which.at.position;
  out.checksum = XXH3_64bits(bytes.data(), bytes.size());
  out.bytes = domain::slice::own(std::move(bytes));
  return out;
}

} // namespace queen::actors
