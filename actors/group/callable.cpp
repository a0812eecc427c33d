#include "actors/group/callable.hpp"

#include "actors/group/look.hpp"

#include <caf/send.hpp>

namespace queen::actors {

callable* callables::find(caf::actor_id who) const {
  auto at = home(who);
  while (all_[at].id != who && all_[at].who)
    at = next(at);
  return all_[at].who;
}

callable* callables::free(caf::actor_id who) const {
  auto there = find(who);
  if (!there && beside_->together)
    for (auto& lane : beside_->lanes)
      if ((there = lane.find(who)))
        break;
  if (!there)
    return nullptr;
  // An actor waits for mail with a blocked mailbox, and only then.
  return !there->running_ && there->self_->mailbox().blocked() ? there
                                                               : nullptr;
}

void callables::add(entry what) {
  if (++count_ * 2 > all_.size()) {
    count_ = 1;
    for (auto& old : std::exchange(all_, std::vector<entry>(all_.size() * 2)))
      if (old.who)
        add(old);
  }
  auto at = home(what.id);
  while (all_[at].who)
    at = next(at);
  all_[at] = what;
}

// Whoever stands behind the gap and was looked for from before it moves there.
void callables::erase(caf::actor_id id) {
  auto gap = home(id);
  while (all_[gap].id != id)
    gap = next(gap);
  for (auto at = next(gap); all_[at].who; at = next(at)) {
    const auto wanted = home(all_[at].id);
    if (((at - wanted) & (all_.size() - 1)) >=
        ((at - gap) & (all_.size() - 1))) {
      all_[gap] = all_[at];
      gap = at;
    }
  }
  all_[gap] = {};
  --count_;
}

void callables::erase_later(caf::actor_id id) {
  const std::lock_guard lock{unreachable_mutex_};
  unreachable_.push_back(id);
}

void callables::erase_unreachable() {
  const std::lock_guard lock{unreachable_mutex_};
  for (auto id : std::exchange(unreachable_, {}))
    erase(id);
}

callable::callable(callables_ptr among, caf::scheduled_actor* self)
  : among_(std::move(among)), self_(self), block_(self->ctrl()) {
  if (!among_)
    return;
  among_->erase_unreachable();
  among_->add({block_->aid, this});
}

// An actor ends in a turn of its own, or on whichever thread drops its last
// handle. Without a handle nobody looks it up, so that entry can wait.
callable::~callable() {
  if (!among_)
    return;
  if (block_->strong_refs.load() == 0)
    among_->erase_later(block_->aid);
  else
    among_->erase(block_->aid);
}

// As after mail, its supervisor hears why, and whoever sent goes on.
void callable::fail(const std::exception_ptr& thrown) {
  self_->send_exit(self_->address(), reason_of(thrown));
}

} // namespace queen::actors
