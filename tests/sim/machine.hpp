// One computer of the simulated cluster: the real node on an actor system of
// its own, which runs one message at a time when the world says so; a disk and
// stores in memory; clocks that drift and jump. It can lose its power at any
// operation of its disk.

#pragma once

#include "actors/node/archive/replay_target.hpp"
#include "actors/node/backup/restore.hpp"
#include "actors/node/node.hpp"
#include "actors/replication/peer/peer_messages.hpp"
#include "raft/membership.hpp"
#include "tests/sim/checkers/history.hpp"
#include "tests/sim/clock.hpp"
#include "tests/sim/disk_contents.hpp"
#include "tests/sim/edge.hpp"
#include "tests/sim/faulty_disk.hpp"
#include "tests/sim/machine_settings.hpp"
#include "tests/sim/names.hpp"
#include "tests/sim/repairing_process.hpp"
#include "tests/sim/run_queue.hpp"
#include "tests/sim/sabotage.hpp"
#include "tests/sim/surroundings.hpp"
#include "tests/sim/turn_monitor.hpp"
#include "tests/support/memory_store.hpp"

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/scheduler/test_coordinator.hpp>

#include <random>

namespace queen::sim {

class machine : private actors::environment {
public:
  using options = machine_options;
  static constexpr const char* archive_directory = "archive";
  /// What a correct wall clock shows when a run begins.
  static constexpr int64_t wall_base = 1'700'000'000'000'000;
  /// The schedule of bases, with `repairs`.
  static constexpr int64_t base_interval_us = 6 * second,
                           base_timeout_us = 4 * second;
  machine(surroundings& around, options what);
  ~machine() override;

  raft::node_id id() const { return options_.id; }
  /// As its settings name them at the next boot.
  void set_members(raft::members all) { options_.members = std::move(all); }
  /// QUEEN_RAFT_JOIN, from the next boot on.
  void set_joins() { options_.joins = true; }
  bool joins() const { return options_.joins; }
  /// Its encryption keys from the next boot on.
  void set_keys(persistence::payload_key_ptr keys) {
    options_.keys = std::move(keys);
  }
  /// These two also apply from the next boot on.
  void set_shared_settings(actors::shared_settings settings) {
    options_.shared = std::move(settings);
  }
  void set_election_timeout(int64_t us) { options_.election_us = us; }
  /// It has a process, which may still fail to boot.
  bool running() const { return system_ != nullptr; }
  bool up() const { return node_ != nullptr; }
  /// Its node has not booted, because it looks for a source for a repair.
  bool listening() const { return repair_ && repair_->listening(); }
  bool reachable() const { return up() || listening(); }
  /// Null while it is down.
  actors::node* node() { return node_.get(); }
  caf::actor_system& system() { return *system_; }

  void boot();
  /// The power fails: gone are the actors and what the disk had not synced.
  void kill();
  /// The same, in the midst of what the disk does next.
  void kill_after(uint64_t disk_operations);
  /// Makes its stores durable, as a node does that ends in order.
  void flush();
  /// It was told to end in order: see world::stop.
  void set_stopping() { stopping_ = true; }
  bool stopping() const { return stopping_; }
  /// Another number after each boot.
  uint64_t life() const { return life_; }
  /// It stands still, and notices nothing of it but the clock.
  void pause(int64_t until_us) { paused_until_ = until_us; }

  /// How many actors could run now.
  size_t ready() const;
  /// Lets one of them handle one message.
  void run(size_t which);
  /// When something is due by itself; never, if nothing is.
  int64_t due() const;
  void wake();

  /// Null while it is down. Answers come to `surroundings::answered`, unless it
  /// dies first.
  edge* clients() { return up() ? edge_.get() : nullptr; }
  bool healthy() const { return up() && edge_->healthy(); }
  /// Every so often.
  void tick();
  void arrived(raft::node_id from, actors::peer_message what);
  void connected(raft::node_id with);
  void disconnected(raft::node_id with);
  std::string announce() const {
    return listening() ? repair_->announce() : node_->announce();
  }
  /// A paused process reads it when it goes on.
  void heard(raft::node_id from, const std::string& announced);
  bool paused() const { return paused_until_ > around_.now_us(); }
  bool runs_previous_release() const { return options_.previous_release; }

  // -- trouble ----------------------------------------------------------------
  /// For faults that delay its actors.
  run_queue& scheduler() { return queue_; }
  /// What its node sees of its disk.
  faulty_disk& view_of_disk() { return view_of_disk_; }
  /// Each row that a turn touches takes so long.
  void rows_take(int64_t us) { turns_.rows_take(us); }
  /// It has had all that was committed, and may lack only what came since.
  bool whole() const { return whole_; }
  /// All that it had is gone, as with a new disk.
  void wipe();
  struct data {
    persistence::simulated_disk disk;
    std::shared_ptr<persistence::memory_volume> volume;
  };
  /// What its disk has. It must be down.
  data data_of() const { return {disk_, volume_}; }
  /// Its disk comes from elsewhere. It may refuse it, and say why.
  void give(data other);
  /// What it has is another cluster's.
  bool foreign() const { return foreign_; }
  void drift(int64_t ppm) { steady_.drift(around_.now_us(), ppm); }
  void jump_wall_clock(int64_t by_us) { wall_ahead_ += by_us; }
  void set_wall_clock_right() { wall_ahead_ = 0; }
  int64_t wall_clock_us() { return wall_us(); }
  bool wall_clock_is_right() const { return wall_ahead_ == 0; }
  void may_refuse() { may_refuse_ = true; }
  /// It is over the mark from which on nothing may grow.
  void set_disk_high(bool high) {
    view_of_disk_.set_used_percent(high ? 95 : 0);
    archive_failed_ |= high;
    disk_high_since_ = high ? around_.now_us() : never;
  }
  bool disk_high_for(int64_t us) const {
    // A process that stood still has yet to look.
    return disk_high_since_ != never &&
           std::max(disk_high_since_, paused_until_) + us <= around_.now_us();
  }
  /// The space that it reports for its log and stores; empty: plenty. Writes
  /// beyond it succeed, so compare it with `stored_bytes`.
  void set_disk_size(std::optional<uint64_t> bytes);
  /// Of its log and stores. It must be up.
  uint64_t stored_bytes();
  void fill_disk(bool full) {
    disk_.set_full(full);
    was_disk_limited_ |= full;
  }
  /// At its next boot, and only then, a byte is read wrong, or something is
  /// missing: see damage.hpp.
  void damage_log(uint64_t which) { damaged_ = which | 1; }
  /// See corrupt_log_tail. It must be down.
  void corrupt_tail(uint64_t which);
  /// One of the next reads of a store fails. The node must stop by itself.
  void fail_read(uint64_t which) { failing_read_ = 1 + which % 256; }
  /// After some messages, an actor that the product can load again ends instead
  /// of handling its next, as by an exception.
  void fail_actor(uint64_t after) { fails_after_ = 1 + after % 64; }
  /// All of that ends, but the wall clock stays where it is.
  void heal();

  // -- for an operator, with `repairs`
  // -------------------------------------------
  /// It does not boot while it is switched off.
  void switch_off(bool off) { off_ = off; }
  bool switched_off() const { return off_; }
  /// QUEEN_RAFT_RECOVER, from the next boot on.
  void set_recover(bool recover) { recover_ = recover; }
  /// Restores a backup into its empty directory. It must be down.
  result<void> restore(persistence::disk& source, const std::string& backup);
  result<void> restore(const persistence::archive_catalog& catalog,
                       const actors::replay_bounds& bounds);
  /// `queend --rebuild`. It must be down.
  result<void> rebuild();
  disk_contents contents() { return {disk_, *volume_}; }
  persistence::simulated_disk& disk() { return disk_; }
  /// It has cut a torn write from its log.
  bool lost_tail() const { return lost_tail_; }
  void forget_lost_tail() { lost_tail_ = false; }
  /// The warnings and errors that it has logged since the last call.
  std::set<std::string> take_warnings();

  // -- for checks -------------------------------------------------------------
  /// What the leader of a group takes for the time, as far as this node knows.
  int64_t time_of(uint32_t group) {
    return steady_us() + node_->status(group).clock_ahead.load();
  }
  /// By how much that is ahead of true time.
  int64_t clock_error_us(uint32_t group) {
    return time_of(group) - wall_base - around_.now_us();
  }
  /// From now on the time that its actors take of the processor counts.
  void measure() { turns_.measure(); }
  int64_t measured_ns() const { return turns_.measured_ns(); }
  /// The files of others are as they were, or it never took the directory.
  bool spares_others();
  /// Its archive has had an excuse for a gap.
  bool archive_has_failed() const { return archive_failed_; }
  size_t actors() const { return system_->registry().running(); }

private:
  int64_t wall_us() override {
    return wall_base + around_.now_us() + wall_ahead_;
  }
  int64_t steady_us() override;
  uint64_t random() override { return chance_(); }
  bool has_threads() const override { return false; }

  static actors::peer_link_actor::behavior_type
  link(actors::peer_link_actor::pointer self, machine* from, raft::node_id to,
       std::string address);
  result<std::unique_ptr<persistence::store>>
  open_store(const std::string& directory);
  void boot_repairing(actors::node_settings settings, actors::node_parts parts);
  void add_archive(actors::node_settings& settings, actors::node_parts& parts);
  actors::restore_wiring wiring_to_restore(persistence::disk& source);
  void scrub();
  void measure_space();
  bool meant_to_fall(const error& why) const;
  /// A boot with these settings must be refused, in words that have `why`.
  void must_refuse(const actors::node_settings& settings,
                   const actors::node_parts& parts, const std::string& why);
  void set_clock();
  void switch_point();
  void read_announcements();
  std::optional<error> next_read_error();
  int64_t busy_until() const {
    return std::max(paused_until_, turns_.busy_until());
  }
  void maybe_fail(caf::resumable& who);

  surroundings& around_;
  options options_;
  std::mt19937_64 chance_;
  run_queue queue_{chance_(), [this] { switch_point(); }};
  drifting_clock steady_;
  int64_t wall_ahead_ = 0;
  int64_t paused_until_ = 0;
  int64_t disk_high_since_ = never;
  std::optional<uint64_t> disk_size_;
  std::optional<uint64_t> measured_available_; // in this life
  turn_monitor turns_{around_, options_.id};

  persistence::simulated_disk disk_;
  faulty_disk view_of_disk_{disk_};
  std::shared_ptr<persistence::memory_volume> volume_ =
    std::make_shared<persistence::memory_volume>(&disk_);
  caf::actor_system_config config_;
  std::unique_ptr<caf::actor_system> system_;
  caf::scheduler::test_coordinator* scheduler_ = nullptr;
  std::unique_ptr<actors::node> node_;
  std::shared_ptr<edge> edge_;
  std::unique_ptr<repairing_process> repair_;
  std::set<std::string> warnings_;

  bool doomed_ = false; // its disk is about to fail, and it with it
  bool dying_ = false;
  bool read_failed_ = false, reported_failure_ = false;
  bool stopping_ = false;
  bool off_ = false, recover_ = false, lost_tail_ = false;
  bool whole_ = false;
  bool archive_failed_ = false;
  bool was_disk_limited_ = false;
  bool tail_corrupt_ = false; // injected since the node last ran
  bool foreign_ = false;
  bool may_refuse_ = false; // its data is not of this cluster
  uint64_t life_ = 0;
  uint64_t damaged_ = 0;
  uint64_t fails_after_ = 0;  // 0: never
  uint64_t failing_read_ = 0; // so many reads from now; 0: none
  std::vector<std::pair<raft::node_id, std::string>> announcements_; // unread
};

} // namespace queen::sim
