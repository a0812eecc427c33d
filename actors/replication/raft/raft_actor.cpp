#include "actors/replication/raft/raft_actor.hpp"

#include "actors/protocol/state_encryption.hpp"
#include "actors/replication/raft/entry_levels.hpp"
#include "actors/replication/raft/founding_members.hpp"
#include "actors/replication/raft/group_report.hpp"
#include "actors/replication/raft/leader_entries.hpp"
#include "actors/replication/raft/leadership_balancer.hpp"
#include "actors/replication/raft/majority_space.hpp"
#include "actors/replication/raft/membership_change.hpp"
#include "actors/replication/raft/proposals.hpp"
#include "actors/replication/raft/raft_outbox.hpp"
#include "actors/replication/raft/status_publisher.hpp"
#include "actors/replication/raft/stored_log.hpp"
#include "config/ensure.hpp"

#include <caf/send.hpp>

#include <chrono>
#include <deque>
#include <map>

namespace queen::actors {

namespace {

// Once every timeout has expired, the length of a pause does not matter to the
// core.
constexpr int64_t catch_up_ticks_max = 1000;
// How often a node that waits for other voters logs it.
constexpr int64_t notice_interval_ticks = 50;
// After two election timeouts there may be a leader that this node cannot
// reach.
constexpr int64_t ticks_without_leader = 20;
// The founders of a group commit its first entry well within this time.
constexpr int64_t founding_ticks_max = 100;

class raft_impl {
public:
  raft_impl(raft_actor::pointer self, raft_wiring wiring)
    : self_(self), wiring_(std::move(wiring)), core_(*wiring_.core),
      levels_(wiring_.group, wiring_.status, wiring_.formats),
      own_entries_(wiring_, levels_), outbox_(self, wiring_),
      stored_log_(self, wiring_), membership_(wiring_),
      balancer_(wiring_.group, wiring_.self), publisher_(wiring_),
      inspector_(wiring_.self, core_, wiring_.addresses, *wiring_.status) {}

  const raft_inspector& inspector() const { return inspector_; }
  void start(start_raft actors);
  void propose(queen::actors::propose& proposal);
  void on_barrier(read_barrier& barrier);
  void on_restart(const restart_epoch& restart);
  void release_sync();
  void on_members_request(membership_request& request);
  void run();
  void on_written(uint64_t token);
  void on_applied(uint64_t index);
  void on_checkpointed(uint64_t index);
  void on_entries_read(log_entries_read& event);
  void on_peer_message(const raft_message& received);
  void tick();
  void on_transfer(const queen::actors::leadership_transfer& request);
  void report_view(const view_raft& request);
  void on_snapshot_sent(const snapshot_sent& event);
  void on_snapshot_arrived(const snapshot_arrived& event);
  void on_snapshot_installed(snapshot_installed& event);

private:
  struct pending_write {
    uint64_t token = 0;
    raft::term_t term = 0;
    raft::index_t index = 0; // of the last entry in the write; 0: none
    bool state = false;      // the write includes the hard state
    std::vector<raft::message> messages; // sent once the write is durable
  };

  void schedule_run();
  void start_ticking();
  void catch_up();
  int64_t tick_at(int64_t steady_us) const {
    return (steady_us - started_us_) / wiring_.tick_us;
  }
  void advance_to(int64_t target_tick);
  void track_responses(const raft::message& message);
  void join_election(const raft::message& message);
  bool is_former_candidate(const raft::message& message) const;
  /// Unlike `ticks_`, it never starts again from 0.
  int64_t steady_ticks() const {
    return wiring_.env->steady_us() / wiring_.tick_us;
  }
  leadership_view leadership() const {
    return observe_leadership(core_, wiring_.member_fitness.get());
  }
  bool leads_in(uint64_t epoch);
  void run_unless_held(bool held);
  void begin_barrier(uint64_t epoch, std::shared_ptr<const in_flight> waiting);
  void write(const raft::output& out);
  void write(write_records records, pending_write next);
  void drop_lost_proposals();
  void on_members_changed(const raft::members& members);
  raft::members members() const {
    return with_addresses(core_.members(), wiring_.addresses);
  }
  void on_log_divergence(const raft::log_divergence& divergence);
  /// A standalone leader cannot be replaced, so it needs no ticks.
  bool is_idle() const { return standalone_ && core_.is_leader(); }
  void deliver_committed(std::vector<raft::entry> entries);
  committed_entry to_committed_entry(raft::entry& e);
  void publish_status();

  raft_actor::pointer self_;
  raft_wiring wiring_;
  raft::core& core_;
  entry_levels levels_;
  encryption_gate encryption_{wiring_.status->encryption, wiring_.keys,
                              *wiring_.env};
  leader_entries own_entries_;
  raft_outbox outbox_;
  stored_log stored_log_;
  membership_change membership_;
  leadership_balancer balancer_;
  status_publisher publisher_;
  majority_space majority_space_{wiring_};
  founding_members founding_members_{wiring_};
  raft_inspector inspector_;
  std::optional<start_raft> actors_;
  proposals proposals_;
  std::deque<pending_write> pending_writes_;
  uint64_t last_token_ = 0;
  uint64_t last_read_ = 0;
  uint64_t delivered_ = 0; // to the applier
  bool has_unlogged_members_ = wiring_.log_members;
  bool run_scheduled_ = false;
  bool sync_held_ = false; // an entry waits to share a sync with the next
  bool standalone_ = true;
  bool ticking_ = false;
  bool warned_of_election_ = false;
  int64_t started_us_ = 0;
  int64_t ticks_ = 0;
  int64_t recovering_at_ = 0;  // last seen recovering, in steady ticks
  int64_t leader_seen_at_ = 0; // the last tick at which a leader was known
  // Identifies one leadership of this node; proposals from another epoch are
  // dropped. A term has several epochs if the leader's actors had to be
  // reloaded.
  uint64_t epoch_ = 0;
  raft::term_t epoch_term_ = 0;
  raft::index_t serves_from_ = 0; // once this entry of that term is applied
  bool plans_invalid_ = false;    // a proposal of this epoch was rejected
};

void raft_impl::start(start_raft actors) {
  actors_ = std::move(actors);
  delivered_ = core_.log().delivered();
  wiring_.status->applied = delivered_; // the store's applied index at boot
  started_us_ = wiring_.env->steady_us();
  recovering_at_ = steady_ticks();
  run();
}

void raft_impl::schedule_run() {
  if (!std::exchange(run_scheduled_, true))
    self_->send(self_, run_core{});
}

// -- time ---------------------------------------------------------------------

void raft_impl::start_ticking() {
  if (std::exchange(ticking_, true))
    return;
  started_us_ = wiring_.env->steady_us();
  ticks_ = 0;
  majority_space_.resume();
  self_->delayed_send(self_, std::chrono::microseconds(wiring_.tick_us),
                      raft_tick{});
}

// Counts ticks by the steady clock rather than by timer messages, so that a
// process that was suspended learns how long before it handles anything else.
void raft_impl::catch_up() {
  if (!ticking_)
    return;
  const auto now = tick_at(wiring_.env->steady_us());
  if (now <= ticks_)
    return;
  // After long work, the keep-alives that show a leader's quorum are still in
  // the mailbox, so they count from their arrival. A frozen process has
  // received none, and steps down.
  if (wiring_.links)
    for (const auto& received : wiring_.links->take_keep_alives(wiring_.group))
      if (const auto arrived = tick_at(received.steady_us);
          core_.is_leader() && arrived >= ticks_ && arrived + 1 < now) {
        advance_to(arrived);
        core_.step(received.message);
      }
  advance_to(now);
}

void raft_impl::advance_to(int64_t target_tick) {
  const auto due = target_tick - ticks_;
  if (due <= 0)
    return;
  ticks_ += due;
  core_.tick(static_cast<uint32_t>(std::min(due, catch_up_ticks_max)));
}

void raft_impl::tick() {
  core_.set_may_campaign(wiring_.may_campaign());
  catch_up();
  if (core_.recovery().is_recovering())
    recovering_at_ = steady_ticks();
  // No other node took over, so start a new epoch without planned state.
  if (std::exchange(plans_invalid_, false) && core_.is_leader() &&
      core_.term() == epoch_term_)
    begin_barrier(epoch_, nullptr);
  const auto view = leadership();
  for (const auto& [member, report] : view.reports)
    core_.set_member_limits(member, report.limits);
  majority_space_.tick(view);
  if (auto next = balancer_.tick(steady_ticks(), view);
      next && core_.transfer(next->to) && !next->notice.empty())
    wiring_.notice(next->notice);
  wiring_.status->can_hand_over = balancer_.can_hand_over(steady_ticks(), view);
  if (ticks_ % notice_interval_ticks == 0)
    publisher_.log_waiting();
  if (!has_unlogged_members_)
    founding_members_.propose_if_due();
  run();
  stored_log_.tick();
  ticking_ = !is_idle();
  publisher_.publish_quorum_time(ticking_);
  if (ticking_)
    self_->delayed_send(self_, std::chrono::microseconds(wiring_.tick_us),
                        raft_tick{});
}

void raft_impl::on_transfer(const queen::actors::leadership_transfer& request) {
  catch_up();
  run(); // a term that has just begun needs its first entries
  const auto to =
    balancer_.on_requested(steady_ticks(), request.to, leadership());
  auto begun = core_.transfer(to); // fails without another voter
  run();
  if (request.on_reply)
    request.on_reply(std::move(begun));
}

void raft_impl::report_view(const view_raft& request) {
  catch_up();
  auto out = view_of(core_, members(), wiring_.tick_us);
  out.group = wiring_.group;
  out.self = wiring_.self;
  out.applied = wiring_.status->applied.load(std::memory_order_relaxed);
  out.waiting = proposals_.waiting();
  if (is_idle())
    out.quorum_silent_us = 0;
  request.on_reply(std::move(out));
}

// -- proposals ----------------------------------------------------------------

void raft_impl::begin_barrier(uint64_t epoch,
                              std::shared_ptr<const in_flight> waiting) {
  auto id = ++last_read_;
  if (core_.read(id))
    proposals_.add(proposals::barrier{id, core_.log().last_index(),
                                      core_.term(), epoch, std::move(waiting),
                                      false});
}

bool raft_impl::leads_in(uint64_t epoch) {
  catch_up();
  return core_.is_leader() && core_.term() == epoch_term_ && epoch == epoch_;
}

// While a sync is running, later entries are batched anyway.
void raft_impl::run_unless_held(bool held) {
  sync_held_ = held && !run_scheduled_ && pending_writes_.empty();
  if (!sync_held_)
    schedule_run();
}

void raft_impl::on_barrier(read_barrier& barrier) {
  if (!leads_in(barrier.epoch))
    return;
  begin_barrier(0, std::move(barrier.waiting));
  run_unless_held(barrier.sync_held);
}

void raft_impl::on_restart(const restart_epoch& restart) {
  if (!leads_in(restart.epoch))
    return;
  begin_barrier(++epoch_, nullptr);
  schedule_run();
}

// Dropping a proposal completes its reply with `retry`.
void raft_impl::propose(queen::actors::propose& proposal) {
  if (!leads_in(proposal.epoch))
    return;
  own_entries_.record_clock_lag();
  encryption_.pass(epoch_, levels_.current(), proposal.entry);
  auto bytes = levels_.encode(*proposal.entry, *wiring_.env);
  if (auto index = bytes ? core_.propose(*bytes) : bytes.reason()) {
    proposals_.add(proposals::entry{*index, core_.term(),
                                    std::move(proposal.entry),
                                    std::move(proposal.waiting)});
    wiring_.counters->proposals.fetch_add(1, std::memory_order_relaxed);
    wiring_.status->write_stalls.expect_progress(wiring_.env->steady_us());
  } else {
    // Leadership is being transferred, or a member that cannot read the entry
    // has joined since the entry was prepared. Later plans already build on
    // this entry, so all planned state is discarded.
    self_->send(actors_->tenants, following{epoch_++, 0});
    plans_invalid_ = true;
    start_ticking(); // an idle leader needs a tick to start the next epoch
  }
  run_unless_held(proposal.sync_held);
}

void raft_impl::release_sync() {
  if (sync_held_)
    schedule_run();
}

// -- members ------------------------------------------------------------------

void raft_impl::on_members_request(membership_request& request) {
  catch_up();
  if (!core_.is_leader() || !membership_.begin(std::move(request)))
    return;
  membership_.advance(delivered_);
  schedule_run();
}

// -- the core's output --------------------------------------------------------

void raft_impl::run() {
  run_scheduled_ = sync_held_ = false;
  if (!actors_)
    return;
  if (core_.is_leader() && core_.term() != epoch_term_) {
    epoch_term_ = core_.term();
    ++epoch_;
    plans_invalid_ = false; // or the next tick would start this epoch again
    balancer_.on_elected(steady_ticks());
    serves_from_ = own_entries_.begin_term();
  }
  own_entries_.record_clock_lag();
  if (has_unlogged_members_ && core_.leads() &&
      core_.propose_members(core_.members()))
    has_unlogged_members_ = false;
  // Clients wait for the entry, so every acknowledged write comes after it.
  if (!has_unlogged_members_ && delivered_ < serves_from_)
    serves_from_ = founding_members_.propose_if_due().value_or(serves_from_);
  auto out = core_.take_output();
  for (const auto& entry : out.committed) {
    own_entries_.on_committed(entry);
    // An unfinished forced recovery has removed the former such entries.
    if (entry.kind == raft::entry_kind::members) {
      has_unlogged_members_ = false;
      founding_members_.on_recorded();
    }
  }
  if ((out.state || out.members) && wiring_.formats)
    wiring_.formats->set_data_status(wiring_.group, core_.recovery().data());
  if (core_.leader() != 0)
    leader_seen_at_ = ticks_;
  if (!core_.is_leader())
    drop_lost_proposals();
  if (out.members)
    on_members_changed(*out.members);
  if (out.divergence)
    on_log_divergence(*out.divergence);
  outbox_.post(std::move(out.appends));
  for (const auto& request : out.log_reads)
    stored_log_.read(request);
  for (auto to : out.needs_snapshot)
    self_->send(actors_->snapshots,
                send_snapshot{wiring_.group, to, wiring_.links->to(to),
                              core_.term(), self_,
                              wiring_.status->level.load()});
  write(out);
  // These messages must wait for this and all earlier writes to be durable.
  if (pending_writes_.empty())
    outbox_.post(std::move(out.messages));
  else
    std::move(out.messages.begin(), out.messages.end(),
              std::back_inserter(pending_writes_.back().messages));
  for (auto& r : out.reads)
    proposals_.confirm(r.request, r.after);
  // The applier replies on another thread, and the archiver relies on a commit
  // index that covers every write that has had its reply.
  wiring_.status->commit.store(core_.log().commit_index(),
                               std::memory_order_release);
  deliver_committed(std::move(out.committed));
  membership_.advance(delivered_);
  publish_status();
}

void raft_impl::publish_status() {
  const bool leads = core_.is_leader() && core_.term() == epoch_term_;
  // The tenant group learns of a new leadership from the applier instead, once
  // the node can serve.
  if (publisher_.publish_leader(leads) && !leads) {
    membership_.abandon();
    self_->send(actors_->tenants, following{epoch_, core_.leader()});
  }
  publisher_.publish_progress();
  publisher_.publish_commit_time();
}

// A deposed leader learns the outcome of its proposals from the next leader. A
// removed member hears nothing more, possibly not even of its removal.
void raft_impl::drop_lost_proposals() {
  if (core_.members().count(wiring_.self) == 0 ||
      ticks_ - leader_seen_at_ > ticks_without_leader)
    proposals_.forget_all();
  else
    proposals_.end_at(core_.log().last_index());
}

void raft_impl::write(const raft::output& out) {
  if (!out.state && out.entries.empty())
    return;
  write_records write;
  write.level = highest_level(out.entries);
  write.records.reserve(out.entries.size() + 1);
  if (out.state)
    write.records.push_back(
      {persistence::record_kind::hard_state, static_cast<uint8_t>(out.origin),
       wiring_.group, out.state->term, 0,
       std::make_shared<const std::string>(raft::encode(*out.state))});
  for (auto& e : out.entries)
    write.records.push_back({persistence::record_kind::entry,
                             static_cast<uint8_t>(e.kind), wiring_.group,
                             e.term, e.index, e.payload});
  pending_write next;
  next.state = out.state.has_value();
  if (!out.entries.empty()) {
    next.term = out.entries.back().term;
    next.index = out.entries.back().index;
  }
  this->write(std::move(write), std::move(next));
}

void raft_impl::write(write_records records, pending_write next) {
  next.token = records.token = ++last_token_;
  pending_writes_.push_back(std::move(next));
  records.listener = self_;
  self_->send(wiring_.log, std::move(records));
}

void raft_impl::on_written(uint64_t token) {
  catch_up();
  while (!pending_writes_.empty() && pending_writes_.front().token <= token) {
    auto done = std::move(pending_writes_.front());
    pending_writes_.pop_front();
    if (done.state)
      core_.persisted_state();
    if (done.index != 0)
      core_.persisted(done.term, done.index);
    outbox_.post(std::move(done.messages));
  }
  run();
}

committed_entry raft_impl::to_committed_entry(raft::entry& e) {
  committed_entry out;
  out.index = e.index;
  out.term = e.term;
  switch (e.kind) {
  case raft::entry_kind::command:
    levels_.advance_to(level_of(e));
    out.bytes = std::move(e.payload);
    break;
  case raft::entry_kind::members:
    out.members = std::move(e.payload);
    break;
  case raft::entry_kind::noop:
    break;
  }
  if (core_.is_leader() && e.term == core_.term() && e.index == serves_from_)
    out.leader_epoch = epoch_;
  if (auto proposal = proposals_.take(e.index, e.term)) {
    out.entry = std::move(proposal->what);
    out.waiting = std::move(proposal->waiting);
  }
  return out;
}

void raft_impl::deliver_committed(std::vector<raft::entry> entries) {
  committed batch;
  batch.entries.reserve(entries.size());
  auto pass_barriers = [&] {
    for (auto& b : proposals_.pass(delivered_)) {
      committed_entry passed;
      passed.barrier = true;
      passed.waiting = std::move(b.waiting);
      passed.leader_epoch = b.epoch;
      batch.entries.push_back(std::move(passed));
    }
  };
  pass_barriers();
  for (auto& e : entries) {
    ENSURE(e.index == delivered_ + 1);
    delivered_ = e.index;
    batch.entries.push_back(to_committed_entry(e));
    pass_barriers();
  }
  if (!batch.entries.empty())
    self_->send(actors_->applier, std::move(batch));
}

void raft_impl::on_applied(uint64_t index) {
  core_.compact(index);
  publisher_.publish_applied(index);
}

void raft_impl::on_checkpointed(uint64_t index) {
  stored_log_.on_checkpointed(index);
}

void raft_impl::on_entries_read(log_entries_read& event) {
  catch_up();
  stored_log_.on_read(event);
  schedule_run();
}

// -- peers --------------------------------------------------------------------

void raft_impl::on_members_changed(const raft::members& members) {
  standalone_ =
    !wiring_.links || (members.size() == 1 && members.count(wiring_.self) == 1);
  publisher_.publish_members(members);
  if (wiring_.formats)
    wiring_.formats->set_members(wiring_.group, members);
  if (wiring_.links)
    wiring_.links->know(wiring_.group,
                        with_addresses(members, wiring_.addresses));
  if (!is_idle())
    start_ticking();
}

void raft_impl::on_log_divergence(const raft::log_divergence& divergence) {
  auto message = report_log_divergence(wiring_.group, divergence);
  if (divergence.majority)
    wiring_.fatal({errc::bad_setting, message});
  else
    wiring_.notice(message);
}

// A member that sends only keep-alives may hold a request, as a frozen one
// does.
void raft_impl::track_responses(const raft::message& message) {
  if (!core_.is_leader())
    return;
  if (std::holds_alternative<raft::append_response>(message.body) ||
      std::holds_alternative<raft::keep_alive>(message.body))
    membership_.on_response(message.from);
}

// A node that waits to be added may already be a voter, without which no leader
// can be elected to add it. If a candidate's voters are exactly its configured
// peers, it continues as if it had started without QUEEN_RAFT_JOIN.
void raft_impl::join_election(const raft::message& message) {
  const auto* request = std::get_if<raft::vote_request>(&message.body);
  if (!request || request->last_term == 0 || !wiring_.formats ||
      !core_.recovery().is_recovering())
    return;
  const auto sender =
    wiring_.formats->data_status_of(message.from, wiring_.group);
  if (!sender || !sender->voters.contains(wiring_.self))
    return;
  if (core_.log().last_index() == 0 &&
      sender->voters == raft::voters_of(wiring_.addresses))
    core_.adopt_members(wiring_.addresses);
  else if (!std::exchange(warned_of_election_, true))
    wiring_.warn("node " + std::to_string(message.from) +
                 " asks for the vote of this node, which waits to be added. If "
                 "no leader is elected, restart this node without "
                 "QUEEN_RAFT_JOIN, and with all voters in QUEEN_RAFT_PEERS");
}

// A group that has just been founded has added no voter yet. Any other
// candidate remains from a cluster whose founders have lost their disks, and
// may lack acknowledged writes.
bool raft_impl::is_former_candidate(const raft::message& message) const {
  return std::holds_alternative<raft::vote_request>(message.body) &&
         core_.recovery().is_founder() && core_.log().commit_index() == 0 &&
         !core_.members().contains(message.from) &&
         steady_ticks() - recovering_at_ < founding_ticks_max;
}

void raft_impl::on_peer_message(const raft_message& received) {
  core_.set_may_campaign(wiring_.may_campaign());
  catch_up();
  if (auto readable = check_levels(received.body); !readable)
    return wiring_.fatal(readable.reason());
  auto& message = received.body;
  if (is_former_candidate(message))
    return;
  track_responses(message);
  if (core_.members().empty())
    join_election(message);
  if (auto order = std::get_if<raft::timeout_now>(&message.body);
      order && order->term == core_.term())
    balancer_.on_handed_over(steady_ticks(), message.from, leadership());
  if (wiring_.formats &&
      std::holds_alternative<raft::vote_request>(message.body))
    core_.step(message,
               wiring_.formats->data_status_of(message.from, wiring_.group));
  else
    core_.step(message);
  // A late message from an earlier term may carry a different clock.
  auto append = std::get_if<raft::append_request>(&message.body);
  bool from_leader =
    append && core_.leader() == message.from && append->term == core_.term();
  if (auto clock = received.clock; clock != 0 && from_leader)
    wiring_.status->clock.on_leader_clock(*wiring_.env, message.from,
                                          append->term, clock);
  else if (clock != 0)
    wiring_.status->clock.on_peer_clock(*wiring_.env, clock);
  if (from_leader)
    publisher_.on_leader_append(received.clock);
  schedule_run();
}

// -- snapshots ----------------------------------------------------------------

void raft_impl::on_snapshot_sent(const snapshot_sent& event) {
  catch_up();
  core_.snapshot_sent(event.to, event.index);
  stored_log_.on_snapshot_ended(event.to);
  schedule_run();
}

void raft_impl::on_snapshot_arrived(const snapshot_arrived& event) {
  catch_up();
  if (core_.install(event.index, event.term)) {
    wiring_.status->caught_up = false;
    self_->send(actors_->applier, install_snapshot{event, self_});
  } else
    self_->send(event.listener, snapshot_released{event.group, event.index});
}

void raft_impl::on_snapshot_installed(snapshot_installed& event) {
  catch_up();
  write_records restart;
  restart.records.push_back({persistence::record_kind::snapshot, 0,
                             wiring_.group, event.term, event.index, nullptr});
  write(std::move(restart), {});
  levels_.advance_to(event.level);
  delivered_ = event.index;
  proposals_.forget_all();
  if (!event.members.empty())
    founding_members_.on_recorded();
  own_entries_.on_snapshot_installed(std::move(event.due_gaps));
  core_.installed(event.index, event.term, std::move(event.members));
  on_applied(event.index);
  on_checkpointed(event.index);
  run();
}

} // namespace

raft_actor::behavior_type raft_group(raft_actor::pointer self,
                                     raft_wiring wiring) {
  auto impl = std::make_shared<raft_impl>(self, std::move(wiring));
  enable_inspection(self, &impl->inspector());
  // CAF tries the handlers in order, so the frequent ones come first.
  return {
    [impl](propose& proposal) { impl->propose(proposal); },
    [impl](read_barrier& barrier) { impl->on_barrier(barrier); },
    [impl](const run_core&) { impl->run(); },
    [impl](const written& w) { impl->on_written(w.token); },
    [impl](const queen::actors::release_sync&) { impl->release_sync(); },
    [impl](const applied_upto& a) { impl->on_applied(a.index); },
    [impl](membership_request& request) { impl->on_members_request(request); },
    [impl](const checkpointed& c) { impl->on_checkpointed(c.index); },
    [impl](const restart_epoch& restart) { impl->on_restart(restart); },
    [impl](start_raft& actors) { impl->start(std::move(actors)); },
    [impl](const raft_tick&) { impl->tick(); },
    [impl](const raft_received& a) { impl->on_peer_message(a.message); },
    [impl](log_entries_read& event) { impl->on_entries_read(event); },
    [impl](const snapshot_sent& m) { impl->on_snapshot_sent(m); },
    [impl](const snapshot_arrived& m) { impl->on_snapshot_arrived(m); },
    [impl](snapshot_installed& m) { impl->on_snapshot_installed(m); },
    [impl](const leadership_transfer& request) { impl->on_transfer(request); },
    [impl](const view_raft& request) { impl->report_view(request); },
  };
}

} // namespace queen::actors
