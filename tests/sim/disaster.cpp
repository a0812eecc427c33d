#include "tests/sim/disaster.hpp"

#include "actors/node/backup/backup_actor.hpp"
#include "raft/quorum.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/network.hpp"
#include "tests/sim/write_ledger.hpp"

#include <algorithm>

namespace queen::sim {

namespace {

using raft::node_id;

// A cluster that can serve does so within this time after the last fault.
constexpr int64_t verdict_us = 25 * second;
constexpr int64_t look_us = second / 4;
constexpr int disaster_rounds = 3;

world::options disaster_options(uint64_t seed, std::ostream* trace) {
  std::mt19937_64 chance{seed};
  world::options out;
  out.seed = seed;
  out.nodes = std::array<uint32_t, 8>{3, 3, 3, 3, 3, 5, 4, 2}[chance() % 8];
  out.groups = chance() % 5 == 0 ? 2 : 1;
  // Some logs keep every entry, so that they can rebuild a store.
  out.checkpoint_bytes = chance() % 4 == 0 ? 1 << 30 : 0;
  out.beyond_fault_model = true;
  out.trace = trace;
  return out;
}

class disaster {
public:
  disaster(uint64_t seed, std::ostream* trace)
    : world_(disaster_options(seed, trace)), chance_(~seed) {
    for (node_id id = 1; id <= world_.nodes(); ++id)
      nodes_.push_back(id);
  }
  ~disaster() { world_.end_clients(); }
  disaster(const disaster&) = delete;
  disaster& operator=(const disaster&) = delete;

  report run();

private:
  struct backup {
    persistence::simulated_disk disk;
    std::string path;
    write_ledger::numbers writes;
  };

  bool one_in(uint64_t n) { return chance_() % n == 0; }
  node_id any_node() { return nodes_[chance_() % nodes_.size()]; }
  void pass(int64_t most_us) {
    world_.run_until(world_.now_us() +
                     static_cast<int64_t>(chance_() % uint64_t(most_us)));
  }
  bool fine() const { return world_.complaints_so_far().empty(); }
  bool wait_until(const std::function<bool()>& condition);
  void tell(node_id id, const std::string& event) {
    world_.tell("DISASTER n" + std::to_string(id) + " " + event);
  }
  raft::members members_of(const std::vector<node_id>& ids) const;

  void begin();
  void strike();
  void hinder(node_id id);
  void damage(node_id id);
  bool may_wipe(node_id id);
  void wipe(node_id id);
  void heal();
  void remember_copy(node_id id);
  void check_copy(node_id id);

  bool judge();
  std::string take_log(node_id id);
  bool serves();
  bool must_serve();
  void settle();
  void take_backup();
  node_id best_survivor();
  bool may_lack_a_group(node_id id);
  bool intervene();
  void begin_era(node_id source);
  bool serves_after_recovery(node_id survivor, std::string& log);
  void recover_with_same_peers(node_id survivor);
  void recover_alone(node_id survivor);
  void restore_backup();

  world world_;
  std::mt19937_64 chance_;
  write_ledger ledger_{world_};
  std::vector<node_id> nodes_;
  /// The acknowledged writes on each disk when it was last looked at.
  std::map<node_id, write_ledger::numbers> copies_;
  /// Their disks show that the cluster has served. Empty until it has settled.
  std::set<node_id> witnesses_;
  std::set<node_id> damaged_; // since the cluster last settled
  bool corrupted_ = false;    // likewise: not only wiped
  std::optional<backup> backup_;
  uint32_t backups_ = 0;
};

raft::members disaster::members_of(const std::vector<node_id>& ids) const {
  raft::members out;
  for (const auto id : ids)
    out[id].raft = world_.address_of(id);
  return out;
}

bool disaster::wait_until(const std::function<bool()>& condition) {
  const auto deadline = world_.now_us() + verdict_us;
  while (fine() && !condition() && world_.now_us() < deadline)
    world_.run_until(world_.now_us() + look_us);
  return fine() && condition();
}

// -- faults -------------------------------------------------------------------

void disaster::begin() {
  ledger_.use_nodes(nodes_);
  ledger_.start();
  if (one_in(2)) {
    heal();
    if (!one_in(4))
      judge();
    return;
  }
  tell(1, "serves alone, and then gets peers");
  world_.at_node(1).set_members(members_of({1}));
  world_.switch_on(1);
  world_.run_until(second);
  pass(8 * second);
  if (one_in(2))
    take_backup();
  world_.switch_off(1);
  world_.at_node(1).set_members(members_of(nodes_));
  if (one_in(2))
    damage(1);
  heal();
}

// Some nodes fall behind while the others accept writes, and then some lose
// data.
void disaster::strike() {
  for (const auto id : nodes_)
    if (one_in(3))
      hinder(id);
  pass(5 * second);
  const auto odds = 1 + chance_() % 3; // of four
  const bool at_once = one_in(2);
  for (const auto id : nodes_) {
    if (chance_() % 4 < odds)
      damage(id);
    if (!at_once)
      pass(2 * second);
  }
  if (one_in(3)) {
    const auto id = any_node();
    tell(id, "will lose its power");
    if (world_.at_node(id).running())
      world_.at_node(id).kill_after(chance_() % 40);
    pass(3 * second);
  }
  heal();
}

void disaster::hinder(node_id id) {
  auto& host = world_.at_node(id);
  switch (chance_() % 6) {
  case 0:
    tell(id, "has a slow disk");
    return host.scheduler().sync_takes(second / 5, 2 * second);
  case 1:
    tell(id, "has a full disk");
    host.set_disk_high(true);
    return host.fill_disk(one_in(2));
  case 2:
    tell(id, "is cut off");
    for (const auto other : nodes_)
      if (other != id) {
        world_.wires().cut(id, other);
        world_.wires().cut(other, id);
      }
    return;
  default:
    tell(id, "is switched off");
    world_.switch_off(id);
    return remember_copy(id);
  }
}

void disaster::damage(node_id id) {
  using store_state = disk_contents::store_state;
  auto& host = world_.at_node(id);
  const auto group = static_cast<uint32_t>(chance_() % world_.groups());
  const auto kind = chance_() % 10;
  damaged_.insert(id);
  corrupted_ |= kind < 7;
  if (kind == 0) {
    tell(id, "has a corrupt store while it runs");
    return host.contents().corrupt_store(group,
                                         store_state::fails_verification);
  }
  const bool was_off = host.switched_off();
  world_.switch_off(id);
  check_copy(id);
  host.fill_disk(false);
  if (kind <= 3) {
    tell(id, "has a corrupt store");
    host.contents().corrupt_store(group, one_in(2)
                                           ? store_state::fails_verification
                                           : store_state::fails_to_open);
  } else if (kind == 4) {
    tell(id, "has a corrupt log");
    host.contents().corrupt_log(chance_());
  } else if (kind == 5) {
    tell(id, "has a corrupt FORMAT file");
    host.contents().corrupt_format(chance_());
  } else if (kind == 6) {
    tell(id, "loses a store");
    host.contents().remove_store(group);
  } else if (may_wipe(id)) {
    wipe(id);
  }
  remember_copy(id);
  if (!was_off && one_in(2))
    world_.switch_on(id);
}

bool disaster::may_wipe(node_id id) {
  if (witnesses_.size() > witnesses_.count(id))
    return true;
  // Without the last disk that has a write, the cluster looks like a new one.
  std::set<node_id> holders;
  for (const auto node : nodes_)
    if (!world_.at_node(node).contents().payloads(true).empty())
      holders.insert(node);
  if (holders == std::set{id})
    return false;
  const auto origins = world_.at_node(id).contents().origins(world_.groups());
  return witnesses_.empty() && !origins.empty() &&
         std::all_of(origins.begin(), origins.end(), [](auto origin) {
           return origin == raft::log_origin::rejoining;
         });
}

void disaster::wipe(node_id id) {
  tell(id, "gets an empty disk");
  world_.switch_off(id);
  world_.at_node(id).wipe();
  world_.wires().replaced(id);
  witnesses_.erase(id);
  copies_.erase(id);
}

void disaster::heal() {
  world_.tell("DISASTER ends");
  world_.wires().heal_all();
  auto order = nodes_;
  std::rotate(order.begin(),
              order.begin() + static_cast<long>(chance_() % order.size()),
              order.end());
  for (const auto id : order) {
    world_.at_node(id).heal();
    if (world_.at_node(id).switched_off() && one_in(4))
      pass(3 * second);
    world_.switch_on(id);
  }
}

// -- the checker --------------------------------------------------------------

/// The machine is off, so all that its disk shows is durable.
void disaster::remember_copy(node_id id) {
  auto& copy = copies_[id] = world_.at_node(id).contents().payloads(true);
  std::erase_if(copy,
                [this](auto n) { return !ledger_.acknowledged().contains(n); });
}

void disaster::check_copy(node_id id) {
  const auto now = world_.at_node(id).contents().payloads(true);
  for (const auto number : copies_[id])
    if (!now.contains(number))
      return world_.complain("node " + std::to_string(id) +
                             " has destroyed its copy of write " +
                             std::to_string(number));
}

/// The node's warnings since the last call.
std::string disaster::take_log(node_id id) {
  std::string out;
  for (const auto& warning : world_.at_node(id).take_warnings()) {
    tell(id, "logs: " + warning);
    out += warning;
  }
  return out;
}

bool disaster::serves() {
  return wait_until(
    [this, since = world_.now_us()] { return ledger_.served_since(since); });
}

// A node with a torn log waits for all voters, and a corrupt one for a log that
// is as long as its own, so together they may need an operator.
bool disaster::must_serve() {
  if (damaged_.empty())
    return true;
  const bool others_intact =
    std::all_of(nodes_.begin(), nodes_.end(), [this](auto id) {
      return damaged_.contains(id) || !world_.at_node(id).lost_tail();
    });
  return !witnesses_.empty() &&
         nodes_.size() - damaged_.size() >= raft::majority(nodes_.size()) &&
         (others_intact || !corrupted_);
}

/// Returns whether the cluster serves.
bool disaster::judge() {
  for (const auto id : nodes_)
    world_.at_node(id).take_warnings();
  const bool served = serves();
  std::string advice;
  for (const auto id : nodes_) {
    check_copy(id);
    advice += take_log(id);
  }
  if (served)
    settle();
  else if (fine() && must_serve())
    world_.complain("nothing is served, although a majority is intact");
  else if (fine() && advice.find("restore") == std::string::npos &&
           advice.find("Restore") == std::string::npos &&
           advice.find("corrupt-*") == std::string::npos)
    world_.complain("nothing is served, and no node says what to do");
  return served;
}

/// Waits until no node is being repaired, and tidies up as an operator would.
void disaster::settle() {
  const auto is_whole = [this](node_id id) {
    auto& host = world_.at_node(id);
    return host.up() && host.whole() &&
           !host.contents().origins(world_.groups()).empty();
  };
  if (!wait_until(
        [&] { return std::all_of(nodes_.begin(), nodes_.end(), is_whole); }))
    return;
  world_.run_until(world_.now_us() + second);
  for (const auto id : nodes_) {
    world_.at_node(id).contents().remove_quarantines();
    world_.at_node(id).forget_lost_tail();
  }
  copies_.clear();
  witnesses_ = {nodes_.begin(), nodes_.end()};
  damaged_.clear();
  corrupted_ = false;
  if (one_in(2))
    take_backup();
}

// -- the operator -------------------------------------------------------------

void disaster::take_backup() {
  const auto id = world_.at_node(1).up() && one_in(2) ? 1 : any_node();
  auto& host = world_.at_node(id);
  if (!host.up())
    return;
  backup taken{
    {}, "backup/" + std::to_string(++backups_), ledger_.acknowledged()};
  const auto outcome = std::make_shared<std::optional<bool>>();
  actors::backup_request order;
  order.destination = taken.path;
  order.on_done = [outcome](const result<actors::backup_report>& response) {
    *outcome = static_cast<bool>(response);
  };
  host.node()->back_up(std::move(order));
  if (!wait_until([&] { return outcome->has_value(); }) || *outcome != true)
    return;
  taken.disk = host.disk();
  backup_ = std::move(taken);
}

/// The intact node with the most writes; 0: none.
node_id disaster::best_survivor() {
  node_id best = 0;
  size_t most = 0;
  for (const auto id : nodes_) {
    auto& host = world_.at_node(id);
    const auto origins = host.contents().origins(world_.groups());
    const auto writes = host.contents().payloads(false).size();
    if (host.up() && !origins.empty() && writes > most &&
        std::find(origins.begin(), origins.end(),
                  raft::log_origin::rejoining) == origins.end()) {
      best = id;
      most = writes;
    }
  }
  return best;
}

/// A forced recovery serves no group whose first entry never arrived.
bool disaster::may_lack_a_group(node_id id) {
  const auto origins = world_.at_node(id).contents().origins(world_.groups());
  return std::count(origins.begin(), origins.end(),
                    raft::log_origin::unknown) != 0;
}

/// Returns whether the cluster has all its members again.
bool disaster::intervene() {
  const auto survivor = best_survivor();
  if (survivor != 0 && (one_in(3) || may_lack_a_group(survivor))) {
    recover_alone(survivor);
    return false;
  }
  if (backup_ && (survivor == 0 || one_in(2)))
    restore_backup();
  else if (survivor != 0)
    recover_with_same_peers(survivor);
  return backup_ || survivor != 0;
}

/// Stops all nodes, and empties those other than `source`.
void disaster::begin_era(node_id source) {
  ledger_.use_nodes({});
  for (const auto id : nodes_) {
    world_.switch_off(id);
    if (id != source)
      wipe(id);
  }
  world_.wires().drop_in_flight();
  witnesses_.clear();
  damaged_.clear();
  corrupted_ = false;
}

/// A node that has not started without the setting since its last recovery
/// refuses another one, and the operator then does what its log says.
bool disaster::serves_after_recovery(node_id survivor, std::string& log) {
  if (serves())
    return true;
  log = take_log(survivor);
  if (!fine() || log.find("force a new recovery") == std::string::npos)
    return false;
  tell(survivor, "starts once without the setting");
  for (const bool recovers : {false, true}) {
    world_.switch_off(survivor);
    world_.at_node(survivor).set_recover(recovers);
    world_.switch_on(survivor);
    world_.run_until(world_.now_us() + second);
  }
  return serves();
}

void disaster::recover_with_same_peers(node_id survivor) {
  tell(survivor, "is recovered with the same peers");
  begin_era(survivor);
  ledger_.keep_only(world_.at_node(survivor).contents().payloads(false));
  ledger_.use_nodes(nodes_);
  const bool everywhere = one_in(2); // as in a StatefulSet
  for (const auto id : nodes_)
    world_.at_node(id).set_recover(everywhere || id == survivor);
  heal();
  if (one_in(2)) {
    pass(3 * second);
    world_.crash(any_node(), second / 2);
  }
  if (std::string log; !serves_after_recovery(survivor, log) && fine())
    world_.complain("nothing is served after a forced recovery");
  for (const auto id : nodes_)
    world_.at_node(id).set_recover(false);
}

// The other members only seemed lost, and return with their data and settings.
void disaster::recover_alone(node_id survivor) {
  tell(survivor, "is recovered alone");
  auto& host = world_.at_node(survivor);
  ledger_.use_nodes({});
  for (const auto id : nodes_)
    world_.switch_off(id);
  world_.wires().drop_in_flight();
  ledger_.keep_only(host.contents().payloads(false));
  ledger_.use_nodes({survivor});
  const bool lacks_a_group = may_lack_a_group(survivor);
  host.set_members(members_of({survivor}));
  host.set_recover(true);
  world_.switch_on(survivor);
  std::string log;
  bool served = serves_after_recovery(survivor, log);
  host.set_recover(false);
  if (one_in(2))
    world_.crash(survivor, second / 2);
  heal();
  world_.run_until(world_.now_us() + 10 * second);
  served = served && serves();
  log += take_log(survivor);
  const bool refused = log.find("the store is empty") != std::string::npos;
  if (!served && !(lacks_a_group && refused) && fine())
    world_.complain("the recovered node does not serve");
}

void disaster::restore_backup() {
  const auto id = any_node();
  auto& host = world_.at_node(id);
  tell(id, "is restored from a backup");
  begin_era(0);
  auto& [disk, path, writes] = backup_.value();
  ledger_.keep_only(writes);
  ledger_.use_nodes(nodes_);
  disk.fail_from(UINT64_MAX);
  if (one_in(3))
    host.disk().fail_from(host.disk().operations() + chance_() % 40);
  const bool restored = static_cast<bool>(host.restore(disk, path));
  // Before its first write, a restore leaves an empty directory.
  if (!restored && !host.disk().bytes("node/FORMAT"))
    return restore_backup();
  if (!restored) {
    tell(id, "has an interrupted restore");
    damaged_.insert(id);
  } else if (one_in(3)) {
    damage(id);
  }
  heal();
}

report disaster::run() {
  begin();
  for (int round = 1; round <= disaster_rounds && fine(); ++round) {
    pass(3 * second);
    strike();
    // Some disasters hit while the last one is being repaired.
    if (round < disaster_rounds && one_in(3))
      continue;
    const bool served = judge();
    if (!fine() || (served && !one_in(6)))
      continue;
    if (!intervene())
      break;
    if (round == disaster_rounds && fine())
      judge();
  }
  return {
    world_.complaints_so_far(), world_.steps(), world_.trace(), world_.now_us(),
    world_.waits().size(),      world_.actors()};
}

} // namespace

report run_disaster(uint64_t seed, std::ostream* trace) {
  return disaster{seed, trace}.run();
}

} // namespace queen::sim
