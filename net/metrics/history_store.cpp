#include "net/metrics/history_store.hpp"

#include "persistence/store/rocks/store_generations.hpp"
#include "persistence/store/rocks_store.hpp"
#include "persistence/store/shared_resources.hpp"

#include <spdlog/spdlog.h>

#include <mutex>

namespace queen::net {

namespace {

result<void> remove_history_store(const std::string& directory) {
  auto generations = TRY(persistence::store_generations::find(directory));
  return generations.remove_all();
}

result<void> reset_history_store(persistence::store& history,
                                 const std::string& directory,
                                 const persistence::shared_resources& shared) {
  static std::mutex resetting; // several threads may find the corruption
  const std::lock_guard lock{resetting};
  const auto empty = directory + "-empty";
  TRY(remove_history_store(empty));
  if (auto created = persistence::open_rocks_store(empty, shared); !created)
    return created.reason();
  return history.replace_by(empty);
}

} // namespace

result<std::unique_ptr<persistence::store>>
open_history_store(const std::string& directory) {
  auto shared = persistence::make_shared_resources(2 << 20, 4 << 20, 64);
  auto opened = persistence::open_rocks_store(directory, shared);
  if (opened)
    if (auto verified = (*opened)->verify(); !verified)
      opened = verified.reason();
  if (!opened) {
    TRY(remove_history_store(directory));
    spdlog::warn("the metrics history is unreadable and was reset: {}",
                 opened.reason().detail);
    opened = persistence::open_rocks_store(directory, shared);
  }
  if (!opened)
    return opened;
  auto* history = opened->get();
  history->on_read_failure([history, directory, shared](const error& failure) {
    if (failure.code != errc::damaged)
      return;
    spdlog::warn("resetting the corrupt metrics history: {}", failure.detail);
    if (auto reset = reset_history_store(*history, directory, shared); !reset)
      spdlog::warn("failed to reset the metrics history: {}",
                   reset.reason().detail);
  });
  return opened;
}

} // namespace queen::net
