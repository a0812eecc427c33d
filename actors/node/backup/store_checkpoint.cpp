#include "actors/node/backup/store_checkpoint.hpp"

#include "actors/replication/applier/applier_state.hpp"
#include "actors/replication/snapshot/snapshot_names.hpp"
#include "config/ensure.hpp"

#include <numeric>

namespace queen::actors {

result<std::string> cluster_name(const persistence::store& store) {
  const auto id =
    TRY(persistence::catch_read_failure([&] { return cluster_of(store); }));
  return id.nil() ? std::string{} : to_string(id);
}

store_checkpoint::store_checkpoint(persistence::disk& disk,
                                   std::string directory)
  : disk_(disk), directory_(std::move(directory)) {
  const auto name = directory_.substr(directory_.rfind('/') + 1);
  ENSURE(is_snapshot_name(name) &&
         directory_.ends_with(snapshots_directory + name));
}

store_checkpoint::~store_checkpoint() {
  // If this fails, the next boot removes it.
  std::ignore = disk_.remove_directory(directory_);
}

uint64_t store_checkpoint::bytes() const {
  return std::accumulate(
    files_.begin(), files_.end(), uint64_t{0},
    [](uint64_t sum, const snapshot_file& file) { return sum + file.bytes; });
}

result<void> store_checkpoint::create(persistence::store& source,
                                      const store_opener& open) {
  TRY(disk_.remove_directory(directory_));
  TRY(source.checkpoint(directory_));
  if (auto inspected =
        persistence::catch_read_failure([&] { return inspect(open); });
      !inspected) {
    // The checkpoint shares its files with the store. If they are corrupt,
    // this reports it to the store's failure handler.
    if (inspected.reason().code == errc::damaged)
      TRY(source.verify());
    return inspected;
  }
  auto names = TRY(disk_.list(directory_));
  for (auto& name : names) {
    auto opened = TRY(disk_.open(directory_ + "/" + name));
    auto size = TRY(opened->size());
    files_.push_back({std::move(name), size});
  }
  return {};
}

// The store has moved on, so the applied index is read from the checkpoint.
result<void> store_checkpoint::inspect(const store_opener& open) {
  auto opened = TRY(open(directory_));
  // A backup of corrupt files would fail only when it is needed.
  TRY(opened->verify());
  applier_state state{*opened};
  TRY(state.load());
  index_ = state.applied_index();
  term_ = state.applied_term();
  stamp_ = state.last_stamp();
  lagged_write_at_ = state.lagged_write_at();
  level_ = state.level();
  cluster_ = TRY(cluster_name(*opened));
  return {};
}

} // namespace queen::actors
