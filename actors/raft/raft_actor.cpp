#include "actors/raft/raft_actor.hpp"

#include "actors/raft/entry_levels.hpp"
#include "actors/raft/group_report.hpp"
#include "actors/raft/leader_entries.hpp"
#include "actors/raft/members_plan.hpp"
#include "actors/raft/proposals.hpp"
#include "actors/raft/raft_outbox.hpp"
#include "config/ensure.hpp"

#include <caf/send.hpp>

#include <chrono>
#include <deque>

namespace queen::actors {

namespace {

// A pause of any length is the same to the core once every timeout is over.
constexpr int64_t ticks_at_once_max = 1000;
// How often a leader looks whether the group would rather be led elsewhere.
constexpr int64_t ticks_between_looks = 50;
// After two election timeouts there may be a leader that this node hears
// nothing of.
constexpr int64_t ticks_without_leader = 20;
// The preferred node takes over only when it is this near.
constexpr raft::index_t preferred_lag_max = 1000;

class running_raft {
public:
  running_raft(raft_actor::pointer self, raft_wiring wiring)
    : self_(self), me_(std::move(wiring)), core_(*me_.core),
      levels_(me_.group, me_.status, me_.formats), own_entries_(me_, levels_),
      outbox_(self, me_), shown_(me_.self, core_, me_.reached, *me_.status) {}

  const shown_raft& shows() const { return shown_; }
  void start(start_raft everybody);
  void propose(queen::actors::propose& what);
  void write_on();
  void asked(members_asked& what);
  void run();
  void on_written(uint64_t token);
  void on_applied(uint64_t index);
  void on_checkpointed(uint64_t index);
  void arrived(const raft_message& peer_message);
  void tick();
  void step_aside(const queen::actors::step_aside& asked);
  void look(const view_raft& asked);
  void sent(const snapshot_sent& m);
  void arrived(const snapshot_arrived& m);
  void installed(snapshot_installed& m);

private:
  struct unsynced {
    uint64_t token = 0;
    raft::term_t term = 0;
    raft::index_t index = 0; // of the last entry in the write; 0: none
    bool state = false;      // is in it
    std::vector<raft::message> messages; // that speak of what is in it
  };

  void arm();
  void catch_up();
  void begin_barrier(uint64_t epoch, std::shared_ptr<const in_flight> waiting);
  void write(const raft::output& out);
  void write(write_records what, unsynced next);
  void drop_lost();
  void know(const raft::members& all);
  raft::members members() const {
    return with_addresses(core_.members(), me_.reached);
  }
  void meet_stranger(const raft::other_history& found);
  /// Nobody could take its leadership: time changes nothing.
  bool rests() const { return alone_ && core_.is_leader(); }
  void hand_over(std::vector<raft::entry> entries);
  committed_entry dress(raft::entry& e);
  void tell_who_leads();
  void tell_progress();
  raft::node_id preferred() const;
  void go_on_changing();

  raft_actor::pointer self_;
  raft_wiring me_;
  raft::core& core_;
  entry_levels levels_;
  leader_entries own_entries_;
  raft_outbox outbox_;
  shown_raft shown_;
  std::optional<start_raft> others_;
  proposals proposals_;
  std::deque<unsynced> unsynced_;
  uint64_t last_token_ = 0;
  uint64_t last_read_ = 0;
  uint64_t handed_over_ = 0; // to the applier
  bool armed_ = false;
  bool pauses_ = false; // an entry waits for another one that may follow
  bool alone_ = true;
  bool ticking_ = false;
  int64_t started_us_ = 0;
  int64_t ticks_ = 0;
  int64_t led_at_ = 0;      // the last tick at which a leader was known
  int64_t leads_since_ = 0; // this node, if it does
  // One leadership of this node; a proposal of another one is void. A term has
  // several when the leader's actors had to be loaded anew.
  uint64_t epoch_ = 0;
  raft::term_t epoch_term_ = 0;
  raft::index_t serves_from_ = 0; // once this entry of that term is applied
  bool plans_void_ = false;       // since a proposal of this epoch was refused
  bool leads_told_ = false;
  known_leader leader_told_;
  // The members' change that is under way, and the entry that it waits for.
  std::optional<members_asked> changing_;
  raft::index_t changed_at_ = 0;
};

void running_raft::start(start_raft everybody) {
  others_ = std::move(everybody);
  handed_over_ = core_.handed_over();
  me_.status->applied = handed_over_; // what the store held when it was opened
  started_us_ = me_.env->steady_us();
  run();
}

void running_raft::arm() {
  if (!std::exchange(armed_, true))
    self_->send(self_, run_core{});
}

// -- time ---------------------------------------------------------------------

// By the steady clock, not by how often this was called: a node that was
// stopped learns first of all how long.
void running_raft::catch_up() {
  if (!ticking_)
    return;
  auto due = (me_.env->steady_us() - started_us_) / me_.tick_us - ticks_;
  if (due <= 0)
    return;
  ticks_ += due;
  core_.tick(static_cast<uint32_t>(std::min(due, ticks_at_once_max)));
}

void running_raft::tick() {
  catch_up();
  if (core_.data_lost())
    return me_.fatal(report_data_lost(me_.group));
  // Nobody took over yet: the next try is this node's, with nothing planned.
  if (std::exchange(plans_void_, false) && core_.is_leader() &&
      core_.term() == epoch_term_)
    begin_barrier(epoch_, nullptr);
  // Not at once: who has just handed over may be about to end.
  auto led_for = ticks_ - leads_since_;
  if (core_.leads() && led_for > 0 && led_for % ticks_between_looks == 0)
    if (auto to = preferred(); to != 0)
      (void)core_.transfer(to); // refused: looked at again later
  if (ticks_ % ticks_between_looks == 0)
    if (auto missing = core_.unheard(); !missing.empty())
      me_.notice(report_beginning(me_.group, missing));
  run();
  ticking_ = !rests();
  me_.pulse->quorum_at_us =
    ticking_ ? me_.env->steady_us() -
                 static_cast<int64_t>(core_.quorum_silent_ticks()) * me_.tick_us
             : raft_pulse::always;
  if (ticking_)
    self_->delayed_send(self_, std::chrono::microseconds(me_.tick_us),
                        raft_tick{});
}

// Leaders spread: with as many groups as nodes each node leads one.
raft::node_id running_raft::preferred() const {
  auto voters = raft::voters_of(core_.members());
  if (voters.empty())
    return 0;
  auto wanted =
    *std::next(voters.begin(), static_cast<long>(me_.group % voters.size()));
  auto followers = core_.followers();
  auto i = followers.find(wanted);
  // One that waits for a copy of the store would keep everybody waiting.
  bool ready = i != followers.end() && i->second.heard && !i->second.snapshot &&
               i->second.match + preferred_lag_max >= core_.last_index();
  return ready ? wanted : 0;
}

void running_raft::step_aside(const queen::actors::step_aside& asked) {
  catch_up();
  auto begun = core_.transfer(asked.to); // refused where there is nobody
  run();
  if (asked.answer)
    asked.answer(std::move(begun));
}

void running_raft::look(const view_raft& asked) {
  catch_up();
  auto out = view_of(core_, members(), me_.tick_us);
  out.group = me_.group;
  out.self = me_.self;
  out.applied = me_.status->applied.load(std::memory_order_relaxed);
  out.waiting = proposals_.waiting();
  if (rests())
    out.quorum_silent_us = 0;
  asked.answer(std::move(out));
}

// -- proposals ----------------------------------------------------------------

void running_raft::begin_barrier(uint64_t epoch,
                                 std::shared_ptr<const in_flight> waiting) {
  auto id = ++last_read_;
  if (core_.read(id))
    proposals_.add(proposals::barrier{id, core_.last_index(), core_.term(),
                                      epoch, std::move(waiting), false});
  arm();
}

// What is dropped here says `retry` to its client by itself.
void running_raft::propose(queen::actors::propose& what) {
  catch_up();
  bool anew = !what.entry && !what.waiting;
  if (!core_.is_leader() || core_.term() != epoch_term_ || what.epoch != epoch_)
    return;
  if (anew)
    return begin_barrier(++epoch_, nullptr);
  if (!what.entry)
    return begin_barrier(0, std::move(what.waiting));
  own_entries_.propose_due();
  auto bytes = levels_.encode(*what.entry, *me_.env);
  if (auto index = bytes ? core_.propose(*bytes) : bytes.reason()) {
    proposals_.add(proposals::entry{*index, core_.term(), std::move(what.entry),
                                    std::move(what.waiting)});
    me_.pulse->proposals.fetch_add(1, std::memory_order_relaxed);
  } else {
    // Leadership is being handed over, or a member that cannot read the entry
    // has joined since it was judged. It is part of what was planned already,
    // so with it goes all that was planned.
    self_->send(others_->tenants, following{epoch_++, 0});
    plans_void_ = true;
  }
  // While a sync runs, there is time for what follows anyway.
  pauses_ = what.more && !armed_ && unsynced_.empty();
  if (!pauses_)
    arm();
}

void running_raft::write_on() {
  if (pauses_)
    arm();
}

// -- members ------------------------------------------------------------------

void running_raft::asked(members_asked& what) {
  catch_up();
  if (!core_.is_leader())
    return;
  if (changing_)
    return what.client(error{errc::change_in_progress,
                             "another change of the members is under way"});
  changing_ = std::move(what);
  changed_at_ = 0;
  go_on_changing();
  arm();
}

// One voter at a time: the next step waits until the last one has committed.
void running_raft::go_on_changing() {
  if (!changing_ || changed_at_ > handed_over_)
    return;
  members_facts facts{me_.self, members(), core_.followers(),
                      core_.last_index(), core_.members()};
  for (auto& [id, member] : facts.now)
    if (auto read = outbox_.reads(id, me_.status->level.load());
        !read && read.reason().code == errc::cluster_version)
      facts.older.insert(id);
  auto next = next_members(*changing_->what, facts);
  if (next && *next) {
    auto index = core_.propose_members(std::move(**next));
    if (index) {
      changed_at_ = *index;
      return;
    }
    next = index.reason();
  }
  auto done = std::move(*changing_);
  changing_.reset();
  if (next)
    done.client(report_members(me_.group, me_.self, core_, members()));
  else
    done.client(next.reason());
}

// -- the core's turn ----------------------------------------------------------

void running_raft::run() {
  armed_ = pauses_ = false;
  if (!others_)
    return;
  if (core_.is_leader() && core_.term() != epoch_term_) {
    epoch_term_ = core_.term();
    ++epoch_;
    leads_since_ = ticks_;
    serves_from_ = own_entries_.begin_term();
  }
  own_entries_.propose_due();
  if (me_.log_members && core_.leads() &&
      core_.propose_members(core_.members()))
    me_.log_members = false;
  auto out = core_.take_output();
  if (core_.leader() != 0)
    led_at_ = ticks_;
  if (!core_.is_leader())
    drop_lost();
  if (out.members)
    know(*out.members);
  if (out.differs)
    meet_stranger(*out.differs);
  outbox_.post(std::move(out.appends));
  for (auto to : out.lacking)
    self_->send(others_->snapshots,
                send_snapshot{me_.group, to, me_.links->to(to), core_.term(),
                              self_, me_.status->level.load()});
  write(out);
  // They speak of what must be durable first, here or in an earlier turn.
  if (unsynced_.empty())
    outbox_.post(std::move(out.messages));
  else
    std::move(out.messages.begin(), out.messages.end(),
              std::back_inserter(unsynced_.back().messages));
  for (auto& r : out.reads)
    proposals_.confirm(r.request, r.after);
  hand_over(std::move(out.committed));
  go_on_changing();
  tell_who_leads();
  tell_progress();
}

// Who leads no longer learns from the next leader what became of its proposals.
// Who was removed hears nothing more, and perhaps not even that.
void running_raft::drop_lost() {
  if (core_.members().count(me_.self) == 0 ||
      ticks_ - led_at_ > ticks_without_leader)
    proposals_.forget_all();
  else
    proposals_.end_at(core_.last_index());
}

void running_raft::write(const raft::output& out) {
  if (!out.state && out.entries.empty())
    return;
  write_records write;
  write.level = highest_level(out.entries);
  write.records.reserve(out.entries.size() + 1);
  if (out.state)
    write.records.push_back(
      {persistence::record_kind::hard_state, 0, me_.group, out.state->term, 0,
       std::make_shared<const std::string>(raft::encode(*out.state))});
  for (auto& e : out.entries)
    write.records.push_back({persistence::record_kind::entry,
                             static_cast<uint8_t>(e.kind), me_.group, e.term,
                             e.index, e.payload});
  unsynced next;
  next.state = out.state.has_value();
  if (!out.entries.empty()) {
    next.term = out.entries.back().term;
    next.index = out.entries.back().index;
  }
  this->write(std::move(write), std::move(next));
}

void running_raft::write(write_records what, unsynced next) {
  next.token = what.token = ++last_token_;
  unsynced_.push_back(std::move(next));
  what.listener = self_;
  self_->send(me_.log, std::move(what));
}

void running_raft::on_written(uint64_t token) {
  catch_up();
  while (!unsynced_.empty() && unsynced_.front().token <= token) {
    auto done = std::move(unsynced_.front());
    unsynced_.pop_front();
    if (done.state)
      core_.persisted_state();
    if (done.index != 0)
      core_.persisted(done.term, done.index);
    outbox_.post(std::move(done.messages));
  }
  run();
}

committed_entry running_raft::dress(raft::entry& e) {
  committed_entry out;
  out.index = e.index;
  out.term = e.term;
  switch (e.kind) {
  case raft::entry_kind::command:
    levels_.reached(level_of(e));
    out.bytes = std::move(e.payload);
    break;
  case raft::entry_kind::members:
    out.members = std::move(e.payload);
    break;
  case raft::entry_kind::noop:
    break;
  }
  if (core_.is_leader() && e.term == core_.term() && e.index == serves_from_)
    out.leads = epoch_;
  if (auto ours = proposals_.take(e.index, e.term)) {
    out.entry = std::move(ours->what);
    out.waiting = std::move(ours->waiting);
  }
  return out;
}

void running_raft::hand_over(std::vector<raft::entry> entries) {
  committed batch;
  batch.entries.reserve(entries.size());
  auto pass_barriers = [&] {
    for (auto& b : proposals_.pass(handed_over_)) {
      committed_entry passed;
      passed.barrier = true;
      passed.waiting = std::move(b.waiting);
      passed.leads = b.epoch;
      batch.entries.push_back(std::move(passed));
    }
  };
  pass_barriers();
  for (auto& e : entries) {
    ENSURE(e.index == handed_over_ + 1);
    handed_over_ = e.index;
    batch.entries.push_back(dress(e));
    pass_barriers();
  }
  if (!batch.entries.empty())
    self_->send(others_->applier, std::move(batch));
}

void running_raft::on_applied(uint64_t index) {
  core_.compact(index);
  me_.status->applied.store(index, std::memory_order_relaxed);
  tell_progress(); // a node alone may have nothing else to do for long
}

void running_raft::on_checkpointed(uint64_t index) {
  self_->send(me_.log, release_log{me_.group, index});
}

// -- the other nodes ----------------------------------------------------------

void running_raft::know(const raft::members& all) {
  alone_ = !me_.links || (all.size() == 1 && all.count(me_.self) == 1);
  me_.status->others.store(all.size() > 1);
  me_.status->clock.set_voters(raft::voters_of(all));
  if (me_.formats)
    me_.formats->know(me_.group, all);
  if (me_.links)
    me_.links->know(me_.group, with_addresses(all, me_.reached));
  if (!rests() && !std::exchange(ticking_, true)) {
    started_us_ = me_.env->steady_us();
    ticks_ = 0;
    self_->delayed_send(self_, std::chrono::microseconds(me_.tick_us),
                        raft_tick{});
  }
}

void running_raft::meet_stranger(const raft::other_history& found) {
  auto what = report_other_history(me_.group, found);
  if (found.majority)
    me_.fatal({errc::bad_setting, what});
  else
    me_.notice(what);
}

void running_raft::arrived(const raft_message& peer_message) {
  catch_up();
  if (auto readable = check_levels(peer_message.what); !readable)
    return me_.fatal(readable.reason());
  auto& m = peer_message.what;
  core_.step(m);
  // A late message of an earlier term may show a clock that is not this one.
  auto append = std::get_if<raft::append_request>(&m.what);
  bool leaders =
    append && core_.leader() == m.from && append->term == core_.term();
  if (auto clock = peer_message.clock; clock != 0 && leaders)
    me_.status->clock.heard_leader(*me_.env, m.from, append->term, clock);
  else if (clock != 0)
    me_.status->clock.heard_peer(*me_.env, clock);
  arm();
}

// -- snapshots ----------------------------------------------------------------

void running_raft::sent(const snapshot_sent& m) {
  catch_up();
  core_.snapshot_sent(m.to, m.index);
  arm();
}

void running_raft::arrived(const snapshot_arrived& m) {
  catch_up();
  if (core_.install(m.index, m.term)) {
    me_.status->caught_up = false;
    self_->send(others_->applier, install_snapshot{m, self_});
  } else
    self_->send(m.listener, copy_settled{m.group, m.index});
}

void running_raft::installed(snapshot_installed& m) {
  catch_up();
  write_records anew;
  anew.records.push_back({persistence::record_kind::snapshot, 0, me_.group,
                          m.term, m.index, nullptr});
  write(std::move(anew), {});
  levels_.reached(m.level);
  handed_over_ = m.index;
  proposals_.forget_all();
  core_.installed(m.index, m.term, std::move(m.members));
  on_applied(m.index);
  on_checkpointed(m.index);
  run();
}

// -- leadership ---------------------------------------------------------------

/// Who rolls a restart over the nodes waits for this one until it votes and has
/// what the others have.
void running_raft::tell_progress() {
  auto& s = *me_.status;
  s.leader_commit.store(core_.leader_commit(), std::memory_order_relaxed);
  if (s.caught_up.load(std::memory_order_relaxed) || core_.recovers() ||
      !core_.has_quorum())
    return;
  if (s.applied.load(std::memory_order_relaxed) >= core_.leader_commit())
    s.caught_up = true;
}

void running_raft::tell_who_leads() {
  auto& s = *me_.status;
  s.term.store(core_.term(), std::memory_order_relaxed);
  s.commit.store(core_.commit_index(), std::memory_order_relaxed);
  s.quorum.store(core_.has_quorum(), std::memory_order_relaxed);
  bool leads = core_.is_leader() && core_.term() == epoch_term_;
  const known_leader now{core_.leader(), core_.term()};
  if (leads == leads_told_ && now.id == leader_told_.id)
    return;
  if (me_.links && now.id != leader_told_.id)
    me_.notice(report_leader(me_.group, me_.self, leader_told_, now));
  leader_told_ = now;
  s.leader.store(now.id);
  // That it leads the applier says, when it may.
  if (!leads) {
    changing_.reset();
    self_->send(others_->tenants, following{epoch_, now.id});
  }
  leads_told_ = leads;
}

} // namespace

raft_actor::behavior_type raft_group(raft_actor::pointer self,
                                     raft_wiring wiring) {
  auto run = std::make_shared<running_raft>(self, std::move(wiring));
  answer_looks(self, &run->shows());
  // CAF tries them in turn, so the busy ones come first; here as elsewhere.
  return {
    [run](propose& what) { run->propose(what); },
    [run](const run_core&) { run->run(); },
    [run](const written& w) { run->on_written(w.token); },
    [run](const queen::actors::write_on&) { run->write_on(); },
    [run](const applied_upto& a) { run->on_applied(a.index); },
    [run](members_asked& what) { run->asked(what); },
    [run](const checkpointed& c) { run->on_checkpointed(c.index); },
    [run](start_raft& everybody) { run->start(std::move(everybody)); },
    [run](const raft_tick&) { run->tick(); },
    [run](const raft_arrived& a) { run->arrived(a.what); },
    [run](const snapshot_sent& m) { run->sent(m); },
    [run](const snapshot_arrived& m) { run->arrived(m); },
    [run](snapshot_installed& m) { run->installed(m); },
    [run](const step_aside& asked) { run->step_aside(asked); },
    [run](const view_raft& asked) { run->look(asked); },
  };
}

} // namespace queen::actors
