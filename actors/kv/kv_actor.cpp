#include "actors/kv/kv_actor.hpp"

#include "actors/kv/kv_state.hpp"
#include "actors/kv/watch_service.hpp"
#include "actors/protocol/reservations.hpp"
#include "actors/protocol/residency.hpp"
#include "actors/protocol/vote_on.hpp"
#include "actors/runtime/inspection.hpp"
#include "config/ensure.hpp"

#include <caf/send.hpp>

#include <algorithm>

namespace queen::actors {

namespace {

bool intersect(const key_hashes& a, const key_hashes& b) {
  return std::find_first_of(a.begin(), a.end(), b.begin(), b.end()) != a.end();
}

class running_kv : public direct_receiver {
public:
  running_kv(kv_actor::pointer self, context_ptr context,
             const domain::uuid& tenant, binding_ptr binding)
    : direct_receiver(context->lanes.of_kv(context->group).dispatch_table,
                      self),
      self_(self), context_(std::move(context)),
      state_(tenant, *context_->store),
      watches_(self, context_, tenant, state_.last_version()),
      residency_(context_, std::move(binding)) {}

  using direct_receiver::take;
  void take(prepare& request) override { asked(std::move(request)); }
  void take(const queen::actors::decided& decision) override {
    decided(decision);
  }
  void take(const applied& notification) override { on_applied(notification); }

  void asked(prepare&& b);
  void decided(const queen::actors::decided& d);
  void on_applied(const applied& a);
  void watch(start_watch what);
  void end_watch(const watch_timeout& what) {
    watches_.on_timeout(what.ticket);
  }
  void watch_on();
  void wake();
  actor_status inspect(bool whole) const;
  void rest() { residency_.offer(self_); }

private:
  bool idle() const {
    return calls_.empty() && state_.settled() && watches_.idle();
  }
  void tell_watches();

  /// A call between its prepare and its decision.
  struct open_call {
    key_hashes written_spaces;
    kv_state::overlay writes;
  };

  std::vector<sequence_number> writers_to(const key_hashes& spaces) const;
  /// Returns the transaction if it needs its keys no longer; the caller
  /// releases them.
  std::optional<sequence_number> judge(const prepare& b);
  void leave(sequence_number id);

  kv_actor::pointer self_;
  context_ptr context_;
  kv_state state_;
  reservations<uint64_t, prepare> keys_;
  std::map<sequence_number, open_call> calls_;
  /// The calls that have yet to read by prefix, with their namespaces.
  std::map<sequence_number, key_hashes> prefix_readers_;
  domain::time_us sequenced_at_ = 0; // of the latest request
  /// When the lock operations were sequenced that have not applied or aborted.
  std::map<sequence_number, domain::time_us> open_locks_;
  watch_service watches_;
  residency residency_;
};

std::vector<sequence_number>
running_kv::writers_to(const key_hashes& spaces) const {
  std::vector<sequence_number> out;
  if (!spaces.empty())
    for (auto& [id, open] : calls_)
      if (intersect(spaces, open.written_spaces))
        out.push_back(id);
  return out;
}

void running_kv::asked(prepare&& b) {
  residency_.receive(b);
  residency_.used();
  auto id = b.sequence;
  sequenced_at_ = b.now;
  const auto& operations = b.transaction().kv;
  if (std::any_of(operations.begin(), operations.end(),
                  [](auto& op) { return op.lock.has_value(); }))
    open_locks_[id] = b.now;
  auto footprint = footprint_of(b.transaction(), b.items);
  // A read by prefix waits for those who write there and came before it.
  auto after = writers_to(footprint.read_spaces);
  // Later writers wait for it. Otherwise it could find one of their keys in the
  // store, and another hidden by an older planned write.
  for (auto& [reader, spaces] : prefix_readers_)
    if (intersect(spaces, footprint.written_spaces))
      after.push_back(reader);
  if (!footprint.read_spaces.empty())
    prefix_readers_[id] = std::move(footprint.read_spaces);
  calls_[id].written_spaces = std::move(footprint.written_spaces);
  if (auto now =
        keys_.enter(id, std::move(footprint.keys), std::move(b), after))
    if (auto finished = judge(*now))
      leave(*finished);
}

std::optional<sequence_number> running_kv::judge(const prepare& b) {
  ENSURE(keys_.contains(b.sequence));
  prefix_readers_.erase(b.sequence);
  auto verdict = state_.evaluate(b.transaction(), b.items, b.now,
                                 context_->clock_lag_us(), context_->level());
  auto out = vote_on(b, verdict);
  out.failed_kv = verdict.failed;
  if (out.reason == domain::abort_reason::kv_precondition)
    out.lost = std::make_shared<domain::kv_result>(std::move(verdict.lost));
  out.kv = std::move(verdict.results);
  out.on_planned = verdict.on_planned;
  out.on_commit = commit_notice::decision;
  bool alone = b.transaction().acks.empty() && b.transaction().pushes.empty() &&
               b.transaction().timers.empty();
  bool keeps = out.reason == domain::abort_reason::none &&
               !(alone && verdict.writes.empty());
  calls_.at(b.sequence).writes = std::move(verdict.writes);
  send_or_call(dispatch_table(), self_, b.collector, std::move(out));
  if (keeps)
    return std::nullopt;
  calls_.erase(b.sequence);
  return b.sequence;
}

void running_kv::leave(sequence_number id) {
  calls_.erase(id);
  prefix_readers_.erase(id);
  keys_.leave(id, [this](const prepare& next) { return judge(next); });
  ENSURE(keys_.size() == calls_.size());
}

void running_kv::decided(const queen::actors::decided& d) {
  if (!d.committed)
    open_locks_.erase(d.sequence);
  auto i = calls_.find(d.sequence);
  if (i == calls_.end())
    return;
  if (d.committed)
    state_.fold(std::move(i->second.writes));
  leave(d.sequence);
  tell_watches();
}

void running_kv::on_applied(const applied& a) {
  for (auto& call : a.items) {
    if (call.entry)
      state_.applied(*call.entry);
    // Should this have come before `decided`, there is nothing left to fold.
    leave(call.sequence);
    open_locks_.erase(call.sequence);
    watches_.on_applied(call);
  }
  residency_.used();
  tell_watches();
}

// -- watches ------------------------------------------------------------------

void running_kv::watch(start_watch what) {
  residency_.receive(what);
  residency_.used();
  sequenced_at_ = what.now;
  const auto pin = std::move(what.pin);
  watches_.start(std::move(what));
  tell_watches();
}

void running_kv::watch_on() {
  watches_.on_resume();
  tell_watches();
}

void running_kv::tell_watches() {
  if (!watches_.has_watches())
    return;
  for (const auto& ns : watches_.needing_index()) {
    auto unapplied = state_.planned_deletions(ns);
    for (auto& [id, call] : calls_)
      state_.list_deletions(ns, call.writes, unapplied);
    watches_.build_index(ns, state_.version_for_watch(), unapplied);
  }
  domain::version_t open = UINT64_MAX;
  for (auto& [id, call] : calls_)
    for (auto& [where, planned] : call.writes)
      open = std::min(open, planned.open_version());
  // An extension keeps its version, so a watch that took the lock for expired
  // would never hear of it.
  const auto now =
    open_locks_.empty() ? sequenced_at_ : open_locks_.begin()->second;
  watches_.poll(state_.settled_upto(open), now);
}

void running_kv::wake() {
  if (idle() && residency_.has_expired())
    rest();
}

actor_status running_kv::inspect(bool whole) const {
  actor_status out{!idle(), residency_.last_used()};
  if (whole)
    out.state.number("lastVersion", state_.last_version())
      .number("calls", keys_.size())
      .list("reservedFor", inspect_reservations(keys_))
      .number("keysNotAppliedYet", state_.planned())
      .number("watches", watches_.size());
  return out;
}

} // namespace

kv_actor::behavior_type kv(kv_actor::pointer self, context_ptr context,
                           domain::uuid tenant, binding_ptr binding) {
  auto run = std::make_shared<running_kv>(self, std::move(context), tenant,
                                          std::move(binding));
  enable_inspection(self, run.get());
  return {
    [run](prepare& b) { run->asked(std::move(b)); },
    [run](const decided& d) { run->decided(d); },
    [run](const applied& a) { run->on_applied(a); },
    [run](start_watch& what) { run->watch(std::move(what)); },
    [run](const watch_timeout& what) { run->end_watch(what); },
    [run](const resume_watches&) { run->watch_on(); },
    [run](const wake&) { run->wake(); },
    [self](const passivate&) { self->quit(); },
  };
}

} // namespace queen::actors
