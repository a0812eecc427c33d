#include "actors/replication/applier/checkpointer.hpp"

#include "actors/runtime/inspection.hpp"
#include "persistence/store/flush_space.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace queen::actors {

namespace {

constexpr std::chrono::seconds space_poll_interval{5};

class checkpointer_impl {
public:
  checkpointer_impl(checkpointer_actor::pointer self,
                    checkpointer_wiring wiring)
    : self_(self), wiring_(std::move(wiring)) {}

  void add(const add_applier& group) {
    groups_.push_back({group.store, group.applier, {}});
  }

  void checkpoint(const make_checkpoint& request) {
    const auto group =
      std::find_if(groups_.begin(), groups_.end(), [&](const auto& each) {
        return each.store == request.store;
      });
    if (group == groups_.end())
      return; // it has not started, and has nothing to flush
    for (const auto& range : request.reclaim)
      group->erased[range.lower.front()].add(range);
    if (const auto missing = missing_bytes(*group))
      return wait_for_space(*group, missing);
    if (auto flushed = request.store->flush(); !flushed)
      return flushed.reason().code == errc::storage_full // since the check
               ? wait_for_space(*group, missing_bytes(*group))
               : wiring_.fatal(flushed.reason());
    // The log may drop these entries only now that the store holds them.
    self_->send(request.listener, checkpointed{request.index});
    group->waiting = false;
    if (!std::exchange(group->requested, false))
      request_from_others(*group);
    for (const auto& [table, range] : std::exchange(group->erased, {}))
      request.store->reclaim(range);
  }

  void retry() {
    retry_scheduled_ = false;
    for (auto& group : groups_)
      if (group.waiting && missing_bytes(group) != 0)
        schedule_retry();
      else if (std::exchange(group.waiting, false))
        self_->send(group.applier, checkpoint_due{});
  }

private:
  struct known_group {
    const persistence::store* store = nullptr;
    applier_actor applier;
    // By table. They are reclaimed after the next flush.
    std::map<char, persistence::erased_range> erased;
    bool requested = false; // its next checkpoint is a response
    bool waiting = false;   // for disk space
  };

  uint64_t missing_bytes(const known_group& group) const {
    return persistence::bytes_missing_to_flush(*group.store, wiring_.space());
  }

  void wait_for_space(known_group& group, uint64_t missing) {
    if (!std::exchange(group.waiting, true))
      wiring_.notice(fmt::format(
        "Raft group {} needs {} MiB more free disk space for a checkpoint, and "
        "deleted data keeps its space until then; enlarge the disk or remove "
        "other files",
        &group - groups_.data(), (missing >> 20) + 1));
    schedule_retry();
  }

  void schedule_retry() {
    if (!std::exchange(retry_scheduled_, true))
      self_->delayed_send(self_, space_poll_interval, retry_checkpoints{});
  }

  void request_from_others(const known_group& done) {
    if (wiring_.log->segments.load(std::memory_order_relaxed) <= 1)
      return;
    for (auto& group : groups_)
      if (&group != &done && !std::exchange(group.requested, true))
        self_->send(group.applier, checkpoint_due{});
  }

  checkpointer_actor::pointer self_;
  const checkpointer_wiring wiring_;
  std::vector<known_group> groups_;
  bool retry_scheduled_ = false;
};

} // namespace

store_drainer_actor::behavior_type
store_drainer(store_drainer_actor::pointer self,
              std::function<void(const error&)> fatal) {
  enable_inspection(self, &stateless);
  return {[self, fatal = std::move(fatal)](const drain_store& request) {
    if (auto drained = request.store->drain(); !drained)
      return fatal(drained.reason());
    self->send(request.listener, store_drained{});
  }};
}

checkpointer_actor::behavior_type checkpointer(checkpointer_actor::pointer self,
                                               checkpointer_wiring wiring) {
  auto impl = std::make_shared<checkpointer_impl>(self, std::move(wiring));
  enable_inspection(self, &stateless);
  return {
    [impl](const make_checkpoint& request) { impl->checkpoint(request); },
    [impl](const add_applier& group) { impl->add(group); },
    [impl](const retry_checkpoints&) { impl->retry(); },
  };
}

} // namespace queen::actors
