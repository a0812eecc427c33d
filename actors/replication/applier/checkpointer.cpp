#include "actors/replication/applier/checkpointer.hpp"

#include "actors/runtime/inspection.hpp"

#include <algorithm>

namespace queen::actors {

namespace {

template <class Self>
class store_flusher_impl {
public:
  store_flusher_impl(Self self, checkpointer_wiring wiring)
    : self_(self), wiring_(std::move(wiring)) {}

  void add(const add_applier& group) {
    groups_.push_back({group.store, group.applier, false});
  }

  void checkpoint(const make_checkpoint& request) {
    if (auto flushed = request.store->flush(); !flushed)
      return wiring_.fatal(flushed.reason());
    // The log may drop these entries only now that the store holds them.
    self_->send(request.listener, checkpointed{request.index});
    ask_other_groups(request.store);
    for (const auto& range : request.reclaim)
      request.store->reclaim(range);
  }

  void drain(const drain_store& request) {
    if (auto drained = request.store->drain(); !drained)
      return wiring_.fatal(drained.reason());
    self_->send(request.listener, store_drained{});
  }

private:
  struct known_group {
    const persistence::store* store = nullptr;
    applier_actor applier;
    bool asked = false; // its next checkpoint is a response
  };

  void ask_other_groups(const persistence::store* store) {
    const auto own =
      std::find_if(groups_.begin(), groups_.end(),
                   [&](const auto& group) { return group.store == store; });
    if (own == groups_.end() || std::exchange(own->asked, false) ||
        wiring_.log->segments.load(std::memory_order_relaxed) <= 1)
      return;
    for (auto& group : groups_)
      if (group.store != store && !std::exchange(group.asked, true))
        self_->send(group.applier, checkpoint_due{});
  }

  Self self_;
  const checkpointer_wiring wiring_;
  std::vector<known_group> groups_;
};

} // namespace

store_flusher_actor::behavior_type
store_flusher(store_flusher_actor::pointer self,
              std::function<void(const error&)> fatal) {
  auto impl =
    std::make_shared<store_flusher_impl<store_flusher_actor::pointer>>(
      self, checkpointer_wiring{nullptr, std::move(fatal)});
  enable_inspection(self, &stateless);
  return {
    [impl](const make_checkpoint& request) { impl->checkpoint(request); },
    [impl](const drain_store& request) { impl->drain(request); },
  };
}

checkpointer_actor::behavior_type checkpointer(checkpointer_actor::pointer self,
                                               checkpointer_wiring wiring) {
  auto impl = std::make_shared<store_flusher_impl<checkpointer_actor::pointer>>(
    self, std::move(wiring));
  enable_inspection(self, &stateless);
  return {
    [impl](const make_checkpoint& request) { impl->checkpoint(request); },
    [impl](const drain_store& request) { impl->drain(request); },
    [impl](const add_applier& group) { impl->add(group); },
  };
}

} // namespace queen::actors
