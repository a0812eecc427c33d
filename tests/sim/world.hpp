// A whole cluster in one thread: machines, the wires between them, and clients.
// A seed chooses which ready actor handles its next message, and time moves
// only when none is ready; the same seed is the same run, whatever the machine
// that it runs on.

#pragma once

#include "persistence/format_level.hpp"
#include "raft/membership.hpp"
#include "tests/sim/checkers/answered.hpp"
#include "tests/sim/client.hpp"
#include "tests/sim/committed_log.hpp"
#include "tests/sim/envelope.hpp"
#include "tests/sim/holders.hpp"
#include "tests/sim/sabotage.hpp"
#include "tests/sim/schedule_policy.hpp"
#include "tests/sim/surroundings.hpp"

#include <functional>
#include <iosfwd>
#include <map>
#include <memory>
#include <random>
#include <set>

namespace queen::persistence {
class store;
}

namespace queen::sim {

class level_watch;
class machine;
class network;
class watch;

/// What the machines' disks have when a run begins.
enum class beginning : uint8_t {
  empty,
  grown,   // the first node has been alone, and has messages
  foreign, // the first node's are of another cluster
  old_data // all have the log of an old release: see old_data.hpp
};

class world : private surroundings {
public:
  struct options {
    uint64_t seed = 1;
    uint32_t nodes = 1;
    uint32_t groups = 1;
    sabotage broken = sabotage::none;
    bool occupied = false; // see machine
    beginning begins = beginning::empty;
    format_level old_level = first_level; // of beginning::old_data
    std::ostream* trace = nullptr;
    uint64_t checkpoint_bytes = 0; // see machine
    bool large = false;            // messages of up to 64 KiB
    uint64_t previous_release = 0; // a bit a node: see machine
    /// Members come and go all the time, and with them leaders.
    bool members_change = false;
    /// What followers need stays, however fast clients write: see machine.
    bool keeps_log = false;
    uint32_t candidates_max = 0; // see machine
    uint64_t tally_partitions_min = 1024;
    bool small_limits = false; // see plan
    /// Histories may end and fork, so only clients judge: see disaster.hpp.
    bool beyond_fault_model = false;
    bool archives = false; // the first two nodes do
  };
  explicit world(options what);
  ~world() override;

  // -- for clients ------------------------------------------------------------
  /// co_await gives a `heard`. Door 0: any node that the client can think of.
  struct asking;
  asking ask(domain::command what, raft::node_id entry_node = 0,
             envelope http = {});
  /// co_await gives nothing, later.
  struct sleeping;
  sleeping sleep(int64_t us);
  uint64_t random_below(uint64_t bound) { return clients_chance_() % bound; }
  domain::uuid fresh_uuid();
  /// Adds a line to the trace.
  void tell(const std::string& line) override;
  /// Something cannot be: the run has failed.
  void complain(std::string what);

  // -- for checks that clients cannot make ------------------------------------
  /// Passes on every entry that the group commits from now on. All nodes must
  /// be up.
  void follow_log(uint32_t group, committed_log::listener on_entry);
  uint64_t committed_index(uint32_t group) const {
    return log_.last_index(group);
  }
  /// Judges every entry from now on: see effect_check.hpp.
  void check_effects();
  /// The same for format levels: see level_watch.hpp.
  void check_levels();
  /// The store with the most entries of the group; null if no node is up.
  const persistence::store* newest_store(uint32_t group) const;
  /// The time on the clock of the group's leader; none if it has no leader.
  std::optional<domain::time_us> cluster_time(uint32_t group) const;
  /// Precondition: the group has a leader.
  const persistence::store& leader_store(uint32_t group) const;

  // -- for whoever runs it ----------------------------------------------------
  /// One message of one actor, or, when none is ready, the next thing that is
  /// due. False: nothing is left to happen.
  bool step();
  void run_until(int64_t us);
  void at(int64_t us, std::function<void()> then);
  void set_schedule(schedule_modes modes);
  schedule_modes schedule() const { return schedule_; }
  /// New requests stay on the wire for this long.
  void hold_requests(int64_t us) { requests_held_until_ = now_ + us; }
  /// Asks until there is a verdict. For after the faults.
  domain::reply insist(const domain::command& what);
  /// The power of a machine fails; it boots on what is left after a while.
  void crash(raft::node_id who, int64_t down_us);
  /// The same, and it comes back with a new disk.
  void wipe(raft::node_id who, int64_t down_us);
  /// The same, and the last write to its log is corrupt.
  void corrupt_tail(raft::node_id who, uint64_t which, int64_t down_us);
  /// The machine freezes. Unlike a paused process, it misses its clients'
  /// resets, and reads their requests in any order when it thaws.
  void freeze(raft::node_id who, int64_t for_us);
  /// It loses its power and stays off, or it starts again.
  void switch_off(raft::node_id who);
  void switch_on(raft::node_id who);
  /// Unless no majority of right wall clocks would be left.
  void jump_wall_clock(raft::node_id who, int64_t by_us);
  void set_wall_clocks_right();
  /// All lose their power, and come back with other addresses.
  void move_all(int64_t down_us);
  std::string address_of(raft::node_id who) const {
    return "node-" + std::to_string(who) + ":" + std::to_string(port_);
  }
  /// Lets time pass at no cost, with all machines off. Returns when every group
  /// has a leader again.
  void skip_time(int64_t us);
  /// It is told to end, and boots again after a while.
  void stop(raft::node_id who, int64_t down_us);
  /// Everything that is wrong with a machine ends: all are up and connected,
  /// but for those that stay down.
  void heal(const std::set<raft::node_id>& down);
  /// Every node has its part of the data, or so long has passed.
  void run_until_whole(int64_t most_us);
  /// The term of each group's newest leader.
  std::vector<raft::term_t> terms() const;
  /// From now on nothing goes wrong, and nothing is left of what did.
  void begin_calm();
  bool calm(int64_t since) const { return since >= calm_since_; }
  bool members_change() const { return options_.members_change; }
  /// The level of the entries that the disks began with, if they had old data.
  std::optional<format_level> old_level() const {
    return options_.begins == beginning::old_data
             ? std::optional{options_.old_level}
             : std::nullopt;
  }
  /// A request to remove the node from the group is in flight until then.
  void note_removal(uint32_t group, raft::node_id id, int64_t until) {
    removals_[{group, id}] = until;
  }
  bool may_be_removed_since(uint32_t group, raft::node_id id,
                            int64_t since) const {
    const auto removal = removals_.find({group, id});
    return removal != removals_.end() && removal->second >= since;
  }
  /// Groups that have elected another leader in the calm. Each may go to the
  /// node that is to lead it.
  complaints elections_in_calm() const;
  /// Nodes that have not applied what the others have.
  complaints lagging() const;
  machine& at_node(raft::node_id id) { return *machines_.at(id); }
  network& wires() { return *network_; }
  uint32_t nodes() const { return options_.nodes; }
  uint32_t groups() const { return options_.groups; }
  uint32_t group_of(const domain::command& what) const;
  /// Null: nobody leads it now.
  machine* leader_of(uint32_t group) const;

  int64_t now_us() const override { return now_; }
  uint64_t steps() const { return steps_; }
  /// Those in which an actor did something.
  uint64_t turns() const { return turns_; }
  /// A running hash of what happened, for comparing two runs.
  uint64_t trace() const { return trace_; }
  /// How many actors each node has.
  std::vector<size_t> actors() const;
  const std::vector<waited>& waits() const { return waits_; }
  /// That were under way at once.
  size_t most_calls() const { return most_calls_; }
  /// Pops that have waited for so long at their nodes. One that has left the
  /// cluster says at /health that it is not to be asked.
  std::vector<std::shared_ptr<const domain::command>>
  waiting_pops(int64_t for_us) const;
  /// The unanswered requests at healthy nodes, each under a unique name.
  std::map<std::string, std::shared_ptr<const domain::command>>
  open_requests() const;
  const std::vector<abandoned_pop>& abandoned_pops() const {
    return abandoned_;
  }
  const complaints& complaints_so_far() const { return complaints_; }
  /// Every suspended client ends where it stands.
  void end_clients();

private:
  struct event {
    int64_t at;
    uint64_t number;
    std::function<void()> then;
    bool operator<(const event& other) const { // the heap's top is its largest
      return at != other.at ? at > other.at : number > other.number;
    }
  };
  struct call {
    asking* into = nullptr;
    std::coroutine_handle<> who;
    std::shared_ptr<const domain::command> what;
    raft::node_id entry_node = 0;
    envelope http;
    size_t wait = 0; // in waits_
    bool sent = false, answered = false;
    uint64_t full_term = 0; // the current term, if its leader's disk is full
  };
  struct machine_freeze {
    int64_t until_us = 0;
    int64_t backlog_us = 0; // it then reads its sockets within this time
  };

  void post(raft::node_id from, raft::node_id to, const std::string& address,
            actors::peer_message what) override;
  void reconnect(raft::node_id from, raft::node_id to) override;
  void applied(raft::node_id at, uint32_t group, uint64_t index,
               uint64_t digest) override;
  void committed(raft::node_id at, uint32_t group,
                 const committed_record& record) override;
  void object(raft::node_id who, const std::string& to) override;
  void answered(uint64_t request, domain::reply what) override;
  void fell(raft::node_id who, const std::string& why) override;

  void suspend_handler(int64_t us) override;
  bool is_tracing() const override { return options_.trace != nullptr; }

  void end_fallen_machines();
  raft::members all_members() const;
  void begin_with_one();
  void begin_with_foreign_data();
  void push_somewhere(int how_many, raft::node_id entry_node, int64_t until);
  void begin(asking& what, std::coroutine_handle<> who);
  /// Calls `read` once the request's node is not frozen, if the request is
  /// still open.
  void when_readable(uint64_t request, const std::function<void(call&)>& read);
  void arrive(uint64_t request);
  void await_body(uint64_t request, const call& head);
  void dispatch(uint64_t request, call& complete, int64_t age_us);
  void finish(uint64_t request, std::optional<domain::reply> what);
  void abandon(const call& what, bool node_died);
  void check_batch(const domain::pop& asked, const domain::pop_reply& got);
  void check_fetch(const domain::fetch& request,
                   const domain::fetch_reply& reply);
  void check_answer(const call& of, const domain::reply& answer);
  raft::node_id any_door();
  void transfer_leadership(raft::node_id who, std::function<void()> then);
  void settle(raft::node_id who, std::function<void()> then);
  void poll_until(raft::node_id who, std::function<bool()> there,
                  std::function<void()> then);
  void await_answers(raft::node_id who, std::function<void()> then);
  int64_t client_wire();
  void boot(raft::node_id who);
  void keep_ticking(raft::node_id who, uint64_t life, uint64_t ticks = 1);
  bool is_watched(raft::node_id who);
  bool others_whole(raft::node_id who) const;
  void check_clocks(machine& of);
  bool advance();
  void note(uint64_t what);

  options options_;
  std::mt19937_64 order_chance_, clients_chance_, wires_chance_;
  uint32_t port_ = 7400;
  bool wall_clock_jumped_ = false, healed_ = false;
  int64_t now_ = 0, calm_since_ = never;
  std::map<std::pair<uint32_t, raft::node_id>, int64_t> removals_;
  std::vector<raft::term_t> calm_terms_; // by group, when it began
  uint64_t steps_ = 0, turns_ = 0, trace_ = 0, last_number_ = 0, last_call_ = 0;
  std::vector<event> events_; // a heap
  std::unique_ptr<network> network_;
  std::unique_ptr<watch> watch_;
  std::unique_ptr<level_watch> levels_; // null: they are not checked
  committed_log log_;
  std::map<raft::node_id, std::unique_ptr<machine>> machines_;
  std::vector<machine*> order_;
  std::map<uint64_t, call> calls_;
  size_t most_calls_ = 0;
  std::map<uint64_t, std::coroutine_handle<>> sleepers_;
  std::vector<raft::node_id> fallen_;
  schedule_modes schedule_;
  int64_t requests_held_until_ = 0;
  std::map<raft::node_id, machine_freeze> freezes_;
  bool handler_suspended_ = false;
  /// Crashes wait until the suspended handler has returned.
  std::vector<std::function<void()>> deferred_crashes_;
  std::vector<waited> waits_;
  std::vector<abandoned_pop> abandoned_;
  complaints complaints_;
};

struct world::asking {
  world& in;
  domain::command what;
  raft::node_id entry_node;
  envelope http;
  heard got;

  bool await_ready() const noexcept { return false; }
  void await_suspend(std::coroutine_handle<> who) { in.begin(*this, who); }
  heard await_resume() { return std::move(got); }
};

struct world::sleeping {
  world& in;
  int64_t us;

  bool await_ready() const noexcept { return false; }
  void await_suspend(std::coroutine_handle<> who);
  void await_resume() const noexcept {}
};

} // namespace queen::sim
