#include "actors/replication/applier/applier_actor.hpp"

#include "actors/domain/entry_header.hpp"
#include "actors/protocol/payload_encryption.hpp"
#include "actors/replication/applier/apply_cost.hpp"
#include "actors/replication/applier/reclaim_planner.hpp"
#include "actors/runtime/inspection.hpp"
#include "config/ensure.hpp"
#include "config/prefetch.hpp"

#include <boost/unordered/unordered_flat_map.hpp>
#include <caf/send.hpp>

#include <algorithm>
#include <chrono>
#include <deque>
#include <map>

namespace queen::actors {

namespace {

// A larger batch is written before more is added: RocksDB copies the whole
// batch, and its first entries should not wait for the last.
constexpr size_t batch_bytes_max = 8 << 20;

// Erased rows keep their disk space at least until the next checkpoint. That is
// normally triggered by writes, which a full disk rejects.
constexpr std::chrono::seconds checkpoint_after_queue_delete{2};
constexpr std::chrono::seconds checkpoint_after_trim{60};
constexpr std::chrono::seconds reclaim_interval{15};
// RocksDB sorts all range tombstones of a memtable again for the first read
// after each new one, so a checkpoint bounds their number.
constexpr size_t range_tombstones_max = 4096;
constexpr uint64_t bytes_between_room_checks = 2 << 20;

struct finished_entry {
  std::shared_ptr<const applied_entry> entry; // null if it had no effects
  std::shared_ptr<const in_flight> waiting;
  uint64_t leader_epoch = 0;
};
using finished_entries = std::vector<finished_entry>;

/// Collects notifications, so that each actor gets one message per batch.
template <class Handle>
class notification_batch {
public:
  explicit notification_batch(size_t expected = 0) : positions_(expected) {
    messages_.reserve(expected);
  }

  void add(const Handle& receiver, applied_item item) {
    auto [position, inserted] =
      positions_.try_emplace(receiver.id(), messages_.size());
    if (inserted)
      messages_.push_back({receiver, {}});
    messages_[position->second].second.items.push_back(std::move(item));
  }
  void send(applier_actor::pointer self, const dispatch_table_ptr& dispatch) {
    for (auto& [receiver, message] : messages_)
      send_or_call(dispatch, self, receiver, std::move(message));
  }

private:
  boost::unordered_flat_map<caf::actor_id, size_t> positions_;
  std::vector<std::pair<Handle, applied>> messages_;
};

bool affects_tenant_group(const applied_entry& entry) {
  return !entry.queues.empty() || !entry.erased_queues.empty() ||
         !entry.trims.empty() || !entry.groups.empty() ||
         !entry.changed_groups.empty() || !entry.erased_partitions.empty() ||
         !entry.queues_with_idle.empty() || !entry.queues_to_tally.empty();
}

class applier_impl {
public:
  applier_impl(applier_actor::pointer self, applier_wiring wiring)
    : self_(self), wiring_(std::move(wiring)), state_(*wiring_.state) {
    schedule_reclaim();
  }

  void enqueue(committed& batch) {
    std::move(batch.entries.begin(), batch.entries.end(),
              std::back_inserter(queued_));
    schedule_apply();
  }
  void apply_queued();
  void install(const install_snapshot& request);
  void on_checkpoint_due(const checkpoint_due& timer);
  void on_reclaim_due();
  void on_drained() { draining_ = false; }

  actor_status inspect(bool detailed) const {
    actor_status out;
    out.active = !queued_.empty() || draining_;
    if (detailed)
      out.state.number("appliedIndex", state_.applied_index())
        .number("waitingEntries", queued_.size())
        .number("bytesSinceCheckpoint", bytes_since_checkpoint_)
        .boolean("writesToDisk", draining_);
    return out;
  }

private:
  result<finished_entries> apply_slice();
  result<finished_entry> apply_one(committed_entry& next);
  result<snapshot_installed> replace_store(const snapshot_arrived& snapshot);
  void notify_participants(const finished_entries& entries);
  void notify_listeners(const finished_entries& entries);
  void announce_leadership(uint64_t epoch);
  void maintain_store(const finished_entries& entries);
  void checkpoint(std::vector<persistence::erased_range> reclaim = {});
  bool is_running_out_of_room();
  void schedule_apply();
  void schedule_reclaim();
  void fail(const error& reason) {
    failed_ = true;
    wiring_.fatal(reason);
  }

  applier_actor::pointer self_;
  const applier_wiring wiring_;
  applier_state& state_;
  std::deque<committed_entry> queued_;
  // Replaced with each leadership of this node.
  std::shared_ptr<consumer_directory> consumers_ =
    std::make_shared<consumer_directory>();
  reclaim_planner reclaim_;
  uint64_t bytes_since_checkpoint_ = 0;
  uint64_t room_checks_ = 0; // since the checkpoint
  size_t ranges_since_checkpoint_ = 0;
  bool apply_scheduled_ = false, reclaim_scheduled_ = false;
  bool delete_checkpoint_scheduled_ = false, trim_checkpoint_scheduled_ = false;
  bool draining_ = false;
  bool failed_ = false;
};

// -- applying -----------------------------------------------------------------

// Entries that reach the mailbox before this message join the same store write.
void applier_impl::schedule_apply() {
  if (!std::exchange(apply_scheduled_, true))
    self_->send(self_, apply_now{});
}

void applier_impl::apply_queued() {
  apply_scheduled_ = false;
  if (failed_)
    return;
  const auto entries = apply_slice();
  if (!entries)
    return fail(entries.reason());
  if (!queued_.empty())
    schedule_apply();
  // Participants go first: a consumer group that registers after the listeners
  // are looked up finds these entries in the store and in its participants.
  notify_participants(*entries);
  notify_listeners(*entries);
  for (const auto& finished : *entries)
    if (finished.leader_epoch != 0)
      announce_leadership(finished.leader_epoch);
  self_->send(wiring_.raft, applied_upto{state_.applied_index()});
  maintain_store(*entries);
}

result<finished_entries> applier_impl::apply_slice() {
  finished_entries entries;
  for (size_t cost = 0; cost < apply_cost_per_activation && !queued_.empty();
       queued_.pop_front()) {
    if (const auto* next =
          queued_.size() > 1 ? queued_[1].entry.get() : nullptr)
      prefetch_bytes(next->effects.data(),
                     std::min<size_t>(next->effects.size(), 8) *
                       sizeof(domain::effect));
    auto finished = TRY(apply_one(queued_.front()));
    if (finished.entry)
      cost += apply_cost(*queued_.front().entry);
    entries.push_back(std::move(finished));
  }
  TRY(state_.commit());
  // A node must not lead with the wrong encryption key.
  if (std::any_of(entries.begin(), entries.end(), [](const auto& finished) {
        return finished.leader_epoch != 0;
      }))
    TRY(verify_key_proof(*wiring_.store));
  return entries;
}

result<finished_entry> applier_impl::apply_one(committed_entry& next) {
  finished_entry out{nullptr, std::move(next.waiting), next.leader_epoch};
  if (next.barrier)
    return out;
  ENSURE(next.index <= state_.applied_index() + 1); // the log has no gaps
  if (next.members) {
    state_.put_members(next.index, next.term, *next.members);
    return out;
  }
  if (!next.entry && !next.bytes) {
    state_.skip(next.index, next.term);
    return out;
  }
  if (!next.entry) {
    auto decoded = TRY(domain::decode_entry(next.bytes));
    next.entry = std::make_shared<const domain::log_entry>(std::move(decoded));
  }
  const auto header = next.bytes ? TRY(domain::decode_entry_header(*next.bytes))
                                 : domain::entry_header{};
  auto changes = TRY(
    state_.apply(next.index, next.term, *next.entry, header.clock_offset_us));
  out.entry = std::make_shared<const applied_entry>(std::move(changes));
  if (next.bytes)
    bytes_since_checkpoint_ += next.bytes->size();
  if (state_.pending_bytes() > batch_bytes_max)
    TRY(state_.commit());
  return out;
}

// -- notifications ------------------------------------------------------------

void applier_impl::notify_participants(const finished_entries& entries) {
  notification_batch<participant_actor> participants{4 * entries.size()};
  for (const auto& finished : entries)
    if (finished.waiting)
      for (const auto& voter : finished.waiting->participants)
        participants.add(voter.actor, {voter.sequence, finished.entry});
  participants.send(self_, wiring_.dispatch);
}

// Consumer groups are notified before the actors that reply to clients.
void applier_impl::notify_listeners(const finished_entries& entries) {
  notification_batch<applied_listener> groups, responders;
  for (const auto& finished : entries) {
    const auto& entry = finished.entry;
    if (entry) {
      wiring_.active->add(*entry);
      for (const auto& listener : consumers_->affected_by(*entry))
        groups.add(listener, {foreign_sequence, entry});
      for (const auto& fetch : consumers_->fetches().woken_by(*entry))
        groups.add(fetch, {foreign_sequence, entry});
      if (affects_tenant_group(*entry))
        responders.add(wiring_.tenants, {foreign_sequence, entry});
    }
    if (const auto& waiting = finished.waiting; waiting && waiting->listener)
      responders.add(waiting->listener, {waiting->sequence, entry});
  }
  groups.send(self_, wiring_.dispatch);
  responders.send(self_, wiring_.dispatch);
}

void applier_impl::announce_leadership(uint64_t epoch) {
  consumers_ = std::make_shared<consumer_directory>();
  self_->send(wiring_.tenants,
              leading{epoch, consumers_, state_.last_stamp(),
                      state_.next_queue_id(), state_.next_partition_id(),
                      state_.clock_lag_us()});
}

// -- snapshots ----------------------------------------------------------------

void applier_impl::install(const install_snapshot& request) {
  if (failed_)
    return;
  auto installed = replace_store(request.snapshot);
  if (!installed)
    return fail(installed.reason());
  self_->send(request.snapshot.listener,
              snapshot_released{request.snapshot.group, installed->index});
  self_->send(request.raft, std::move(*installed));
}

result<snapshot_installed>
applier_impl::replace_store(const snapshot_arrived& snapshot) {
  // The snapshot contains every entry that is discarded here.
  ENSURE(state_.applied_index() < snapshot.index);
  for (const auto& entry : queued_)
    ENSURE(entry.barrier || entry.index <= snapshot.index);
  queued_.clear();
  TRY(wiring_.store->replace_by(snapshot.directory));
  TRY(state_.load());
  if (state_.applied_index() != snapshot.index)
    return error{errc::internal, "the installed snapshot ends at entry " +
                                   std::to_string(state_.applied_index()) +
                                   " instead of " +
                                   std::to_string(snapshot.index)};
  bytes_since_checkpoint_ = ranges_since_checkpoint_ = room_checks_ = 0;
  reclaim_ = {};
  schedule_reclaim();
  snapshot_installed out{state_.applied_index(), state_.applied_term(), {}};
  out.level = state_.level();
  out.due_gaps = domain::due_gaps(*wiring_.store);
  const auto members = TRY(state_.members());
  if (members)
    out.members = TRY(raft::decode_members(*members));
  return out;
}

// -- checkpoints and disk space -----------------------------------------------

void applier_impl::maintain_store(const finished_entries& entries) {
  if (!draining_ && wiring_.store->needs_drain()) {
    draining_ = true;
    self_->send(wiring_.drainer, drain_store{wiring_.store, self_});
  }
  const auto ranges = state_.take_bulk_erases();
  ranges_since_checkpoint_ += ranges;
  if (bytes_since_checkpoint_ >= wiring_.checkpoint_bytes ||
      ranges_since_checkpoint_ >= range_tombstones_max ||
      is_running_out_of_room())
    checkpoint();
  reclaim_.add(state_.take_space_changes());
  schedule_reclaim();
  if (ranges == 0)
    return;
  const bool deleted =
    std::any_of(entries.begin(), entries.end(), [](auto& finished) {
      return finished.entry && !finished.entry->erased_queues.empty();
    });
  auto& scheduled =
    deleted ? delete_checkpoint_scheduled_ : trim_checkpoint_scheduled_;
  if (!std::exchange(scheduled, true))
    self_->delayed_send(
      self_, deleted ? checkpoint_after_queue_delete : checkpoint_after_trim,
      checkpoint_due{deleted});
}

bool applier_impl::is_running_out_of_room() {
  const auto due = bytes_since_checkpoint_ / bytes_between_room_checks;
  return std::exchange(room_checks_, due) < due && wiring_.room().should_flush;
}

void applier_impl::on_checkpoint_due(const checkpoint_due& timer) {
  (timer.queue_deleted ? delete_checkpoint_scheduled_
                       : trim_checkpoint_scheduled_) = false;
  if (!failed_)
    checkpoint();
}

void applier_impl::schedule_reclaim() {
  if (reclaim_.has_work() && !std::exchange(reclaim_scheduled_, true))
    self_->delayed_send(self_, reclaim_interval, reclaim_due{});
}

void applier_impl::on_reclaim_due() {
  reclaim_scheduled_ = false;
  if (failed_)
    return;
  const bool has_room = wiring_.room().can_compact;
  auto plan = reclaim_.end_interval(has_room);
  // A compaction may flush too, and only a checkpoint waits until that fits.
  if (plan.needs_checkpoint || (!has_room && !plan.ranges.empty()))
    checkpoint(std::move(plan.ranges));
  else
    for (const auto& range : plan.ranges)
      wiring_.store->reclaim(range);
  schedule_reclaim();
}

void applier_impl::checkpoint(std::vector<persistence::erased_range> reclaim) {
  bytes_since_checkpoint_ = ranges_since_checkpoint_ = room_checks_ = 0;
  self_->send(wiring_.checkpointer,
              make_checkpoint{wiring_.store, state_.applied_index(),
                              wiring_.raft, std::move(reclaim)});
}

} // namespace

applier_actor::behavior_type applier(applier_actor::pointer self,
                                     applier_wiring wiring) {
  auto impl = std::make_shared<applier_impl>(self, std::move(wiring));
  enable_inspection(self, impl.get());
  return {
    [impl](committed& batch) { impl->enqueue(batch); },
    [impl](const install_snapshot& request) { impl->install(request); },
    [impl](const apply_now&) { impl->apply_queued(); },
    [impl](const checkpoint_due& timer) { impl->on_checkpoint_due(timer); },
    [impl](const reclaim_due&) { impl->on_reclaim_due(); },
    [impl](const store_drained&) { impl->on_drained(); },
  };
}

} // namespace queen::actors
