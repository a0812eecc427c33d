#include "actors/backup/frozen_store.hpp"

#include "actors/applier/applier_state.hpp"

#include <numeric>

namespace queen::actors {

frozen_store::~frozen_store() {
  // What cannot be removed now is at the next boot.
  std::ignore = disk_.remove_directory(directory_);
}

uint64_t frozen_store::bytes() const {
  return std::accumulate(
    files_.begin(), files_.end(), uint64_t{0},
    [](uint64_t sum, const snapshot_file& file) { return sum + file.bytes; });
}

result<void> frozen_store::make(persistence::store& from,
                                const store_opener& open) {
  if (auto removed = disk_.remove_directory(directory_); !removed)
    return removed;
  if (auto made = from.checkpoint(directory_); !made)
    return made;
  {
    // The store has gone on since, so only the copy knows where it ends.
    auto opened = open(directory_);
    if (!opened)
      return opened.reason();
    // A backup of corrupt files would fail only when it is needed.
    if (auto sound = (*opened)->verify(); !sound)
      return sound;
    applier_state holds{**opened};
    if (auto loaded = holds.load(); !loaded)
      return loaded;
    index_ = holds.applied_index();
    level_ = holds.level();
  }
  auto names = disk_.list(directory_);
  if (!names)
    return names.reason();
  for (auto& name : *names) {
    auto opened = disk_.open(directory_ + "/" + name);
    if (!opened)
      return opened.reason();
    auto size = (*opened)->size();
    if (!size)
      return size.reason();
    files_.push_back({std::move(name), *size});
  }
  return {};
}

} // namespace queen::actors
