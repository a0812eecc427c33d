#include "tests/sim/run.hpp"

#include "tests/sim/accounts.hpp"
#include "tests/sim/archive_incidents.hpp"
#include "tests/sim/counts.hpp"
#include "tests/sim/disaster.hpp"
#include "tests/sim/gray_incidents.hpp"
#include "tests/sim/idle.hpp"
#include "tests/sim/leftovers.hpp"
#include "tests/sim/liveness.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/old_data.hpp"
#include "tests/sim/ready.hpp"

#include <algorithm>

namespace queen::sim {

namespace {

// Without faults everybody is answered within this time, and whole workloads
// end within the other.
constexpr int64_t answer_us = 10 * second, finish_us = 300 * second;
// What a client that went had taken is free again within this time.
constexpr int64_t free_us = 2 * second;
// So long after the last fault nothing of it is left.
constexpr int64_t quiet_end_us = 3 * second;
constexpr uint32_t calls_in_calm = 50;
constexpr uint32_t calls_per_quiet_period = 6;
// Nodes have what is committed, and apply it, within this time.
constexpr int64_t whole_us = 30 * second;
constexpr int64_t look_every_us = 300'000;
constexpr size_t gigabit_bytes_per_us = 125;
// When nobody asks anything, what was loaded goes after a while, but for as
// many transactions as there were calls at once: more than this many other
// actors hold on to something, a reservation perhaps.
constexpr int64_t rest_us = 15 * second;
constexpr size_t actors_max = 40;
constexpr int64_t raise_again_us = second / 4;

domain::raise_format raise_to_newest(uint32_t group) {
  domain::raise_format out;
  out.tenant.bytes[15] = static_cast<uint8_t>(group);
  out.level = newest_level;
  return out;
}

class cluster {
public:
  cluster(const plan& what, std::ostream* trace)
    : plan_(what), world_(options_of(what, trace)) {
    workload_options its;
    its.calls = what.calls;
    its.long_leases = what.long_leases;
    its.large = what.large;
    for (auto& name : what.workloads) {
      // Each is a tenant: their names may be the same.
      its.tenant.bytes[14] = static_cast<uint8_t>(workloads_.size());
      workloads_.push_back(workload_type_named(name).make(world_, its));
    }
  }
  ~cluster() { world_.end_clients(); }

  report run();

private:
  static world::options options_of(const plan& what, std::ostream* trace) {
    world::options out;
    out.seed = what.seed;
    out.nodes = what.nodes;
    out.groups = what.groups;
    out.broken = what.broken;
    out.occupied = what.occupied;
    out.begins = what.begins;
    out.old_level = what.old_level;
    out.large = what.large;
    out.previous_release = what.previous_release;
    out.tally_partitions_min =
      what.seed % 3; // above 0, a new leader starts them
    out.candidates_max = what.candidates_max;
    out.small_limits = what.small_limits;
    out.members_change = what.needs(need::changing_members);
    out.keeps_log = what.needs(need::whole_log);
    out.archives = what.needs(need::archive);
    out.trace = trace;
    return out;
  }
  bool fine() const {
    return world_.complaints_so_far().empty() &&
           world_.steps() < plan_.steps_max;
  }
  bool finished() const {
    return std::all_of(workloads_.begin(), workloads_.end(),
                       [](auto& w) { return w->done(); });
  }
  void start_again(uint32_t calls) {
    for (auto& w : workloads_)
      w->start_again(calls);
  }
  void complain(const complaints& all) {
    for (auto& wrong : all)
      world_.complain(wrong);
  }
  // Restarts and membership changes hand over, and a foreign node keeps trying.
  bool leaders_keep_changing() const {
    return world_.members_change() || plan_.needs(need::whole_log) ||
           plan_.begins == beginning::foreign;
  }
  client raise_format(uint32_t group, int64_t from_us, int64_t until_us);
  void finish_raise();
  void in_trouble();
  void until_finished();
  void with_quiet_periods();
  void in_calm();
  void look();
  void afterwards();

  const plan& plan_;
  world world_;
  std::vector<std::unique_ptr<workload>> workloads_;
  int64_t healed_ = 0;          // when the faults were over
  int64_t extra_rounds_us_ = 0; // do not count towards finish_us
  ready_check ready_;
};

void cluster::in_trouble() {
  const auto begun = world_.now_us(); // some clusters have a past
  auto last = begun;
  for (auto& f : plan_.faults) {
    last = std::max(last, begun + f.at + f.lasts);
    world_.at(begun + f.at, [this, &f] { begin(world_, f); });
  }
  world_.set_schedule(plan_.schedule);
  for (auto& w : workloads_)
    w->start();
  if (plan_.raises_format_at)
    for (uint32_t group = 0; group < plan_.groups; ++group)
      raise_format(group, std::min(begun + *plan_.raises_format_at, last),
                   last + second);
  while (fine() && world_.now_us() < last && world_.step()) {
  }
  world_.heal({});
  // A cluster begins when all of its nodes have been there.
  if (!plan_.left_down.empty()) {
    world_.run_until_whole(whole_us);
    world_.heal(plan_.left_down);
  }
  healed_ = world_.now_us();
}

// The operator does not wait for the upgrade to end, so some requests must be
// refused.
client cluster::raise_format(uint32_t group, int64_t from_us,
                             int64_t until_us) {
  co_await world_.sleep(from_us - world_.now_us());
  while (world_.now_us() < until_us) {
    domain::command request = raise_to_newest(group);
    const auto response = co_await world_.ask(std::move(request));
    if (response.as<domain::format_reply>())
      break;
    co_await world_.sleep(raise_again_us);
  }
}

// Once every node is upgraded and up, nothing may prevent the raise.
void cluster::finish_raise() {
  for (raft::node_id id = 1; id <= plan_.nodes; ++id)
    if (world_.at_node(id).runs_previous_release())
      return;
  for (uint32_t group = 0; group < plan_.groups; ++group)
    if (const auto reply = world_.insist(raise_to_newest(group));
        const auto* refusal = std::get_if<error>(&reply))
      world_.complain("an upgraded cluster is not raised: " + refusal->detail);
}

void cluster::until_finished() {
  while (fine() && !finished() &&
         world_.now_us() < healed_ + finish_us + extra_rounds_us_ &&
         world_.step()) {
  }
  if (!finished())
    world_.complain("clients are still busy " +
                    std::to_string(finish_us / second) +
                    " seconds after the last fault");
}

// If a majority remains without it, the last node's disk stalls throughout.
void cluster::with_quiet_periods() {
  // An append that overtakes another is rejected, and sent again only after a
  // heartbeat. That is a fault, which these periods must not have.
  world_.wires().keep_order(true);
  const auto begun = world_.now_us();
  world_.run_until(std::max(world_.now_us(), healed_ + quiet_end_us));
  world_.run_until_whole(whole_us);
  for (raft::node_id id = 1; id <= plan_.nodes; ++id)
    if (auto& host = world_.at_node(id); host.joins() && host.up() &&
                                         host.whole() &&
                                         !host.node()->status(0).has_peers)
      world_.complain("node " + std::to_string(id) +
                      " has caught up, but knows no other member");
  auto& last = world_.at_node(plan_.nodes);
  last.scheduler().stall_disk(plan_.nodes > 2 && plan_.left_down.empty() &&
                              last.up() && !last.node()->leads_others());
  start_again(plan_.calls / 2);
  for (uint32_t n = 0;
       n < plan_.calls / calls_per_quiet_period && fine() && !finished(); ++n) {
    world_.run_until(world_.now_us() +
                     static_cast<int64_t>(world_.random_below(second / 2)));
    complain(check_liveness(world_));
  }
  last.scheduler().stall_disk(false);
  world_.wires().keep_order(false);
  extra_rounds_us_ = finish_us;
  until_finished();
  world_.run_until(world_.now_us() + quiet_end_us);
  extra_rounds_us_ = world_.now_us() - begun;
}

// Everybody works a little longer while nothing is wrong, and is looked at more
// strictly.
void cluster::in_calm() {
  world_.run_until(std::max(world_.now_us(), healed_ + quiet_end_us));
  world_.begin_calm();
  // On the default network, a large entry can delay every later commit for
  // longer than look_every_us. So ready_check gets a second, fast round.
  if (plan_.large) {
    const auto begun = world_.now_us();
    start_again(calls_in_calm);
    until_finished();
    extra_rounds_us_ += world_.now_us() - begun;
    if (!fine())
      return;
    world_.wires().set({.bytes_per_us = gigabit_bytes_per_us});
  }
  start_again(calls_in_calm);
  look();
  until_finished();
  if (!leaders_keep_changing())
    complain(world_.elections_in_calm());
}

void cluster::look() {
  if (finished())
    return;
  complain(ready_.poll(world_));
  world_.at(world_.now_us() + look_every_us, [this] { look(); });
}

void cluster::afterwards() {
  until_finished();
  if (fine() && plan_.checks_liveness && !leaders_keep_changing())
    with_quiet_periods();
  world_.set_schedule({});
  if (fine())
    in_calm();
  complain(check_answered(world_.waits(), healed_, answer_us, world_.now_us()));
  if (!fine())
    return;
  world_.run_until(world_.now_us() + free_us);
  complain(check_holders(world_));
  world_.heal({});
  for (auto& w : workloads_)
    complain(w->check());
  if (plan_.begins == beginning::old_data)
    complain(check_old_data(world_));
  for (auto& w : workloads_)
    if (fine())
      complain(w->check_last());
  if (plan_.raises_format_at && fine())
    finish_raise();
  for (raft::node_id id = 1; id <= world_.nodes(); ++id)
    if (!world_.at_node(id).spares_others())
      world_.complain("node " + std::to_string(id) +
                      " has removed files that are not its own");
  world_.run_until(world_.now_us() + rest_us);
  if (fine())
    complain(check_counts(world_));
  if (fine())
    complain(check_accounts(world_));
  if (plan_.watches_idle && fine())
    complain(check_idle(world_));
  if (plan_.cleans_up && fine())
    complain(check_leftovers(world_));
  // Something may always be on its way.
  for (int n = 0; n < 10 && !world_.lagging().empty(); ++n)
    world_.run_until(world_.now_us() + second / 5);
  complain(world_.lagging());
  for (auto count : world_.actors())
    if (count > actors_max + world_.most_calls())
      world_.complain(std::to_string(count) + " actors are left at rest");
}

report cluster::run() {
  world_.check_effects();
  world_.check_levels();
  for (auto& w : workloads_)
    w->observe();
  for (auto& w : workloads_)
    w->prepare();
  if (fine())
    in_trouble();
  if (fine())
    afterwards();
  if (world_.steps() >= plan_.steps_max)
    world_.complain("it did not end within its steps");
  return {
    world_.complaints_so_far(), world_.steps(), world_.trace(), world_.now_us(),
    world_.waits().size(),      world_.actors()};
}

} // namespace

report run(const plan& what, std::ostream* trace) {
  switch (what.kind) {
  case scenario::workloads:
    return cluster{what, trace}.run();
  case scenario::gray:
    return run_gray_incidents(what.seed, trace);
  case scenario::archives:
    return run_archive_incidents(what.seed, trace);
  case scenario::disasters:
    return run_disaster(what.seed, trace);
  }
  std::unreachable();
}

} // namespace queen::sim
