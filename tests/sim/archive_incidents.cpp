#include "tests/sim/archive_incidents.hpp"

#include "actors/node/backup/backup_actor.hpp"
#include "config/ensure.hpp"
#include "tests/sim/archive_audit.hpp"
#include "tests/sim/archive_bucket.hpp"
#include "tests/sim/network.hpp"
#include "tests/sim/volume_snapshot.hpp"

#include <algorithm>

namespace queen::sim {

namespace {

constexpr int incidents_per_run = 5;
// A step back delays the next base, so the bucket must keep objects for longer.
constexpr int64_t clock_step_us = 3 * second;
constexpr int64_t object_lifetime_us =
  2 * machine::base_interval_us + machine::base_timeout_us + clock_step_us;

world::options archiving_options(uint64_t seed, std::ostream* trace) {
  std::mt19937_64 chance{seed};
  world::options out;
  out.seed = seed;
  out.nodes = chance() % 3 == 0 ? 3 : 1;
  out.groups = chance() % 3 == 0 ? 2 : 1;
  out.beyond_fault_model = out.archives = true;
  out.trace = trace;
  return out;
}

/// The directories stay, so that it looks like shipping.
void remove_files_below(persistence::disk& disk, const std::string& directory) {
  const auto prefix = directory + "/";
  const auto names = *disk.list(directory);
  for (const auto& name : names)
    if (disk.open(prefix + name))
      ENSURE(disk.remove(prefix + name) && disk.sync_directory(directory));
    else
      remove_files_below(disk, prefix + name);
}

class archive_incidents {
public:
  archive_incidents(uint64_t seed, std::ostream* trace)
    : world_(archiving_options(seed, trace)), chance_(~seed) {
    for (raft::node_id id = 1; id <= world_.nodes(); ++id)
      hosts_.push_back(&world_.at_node(id));
  }
  ~archive_incidents() { world_.end_clients(); }
  archive_incidents(const archive_incidents&) = delete;
  archive_incidents& operator=(const archive_incidents&) = delete;

  report run();

private:
  bool one_in(uint64_t n) { return chance_() % n == 0; }
  int64_t up_to(int64_t us) {
    return static_cast<int64_t>(chance_() % static_cast<uint64_t>(us));
  }
  machine& any_archiver() { return *hosts_[chance_() % 2 % hosts_.size()]; }
  bool fine() const { return world_.complaints_so_far().empty(); }
  bool wait_until(const char* goal, const std::function<bool()>& condition);
  /// Lets time pass, and checks the guarantees meanwhile.
  void observe(int64_t us);
  void keep_shipping();
  void take_snapshots();
  void stop_all();
  size_t start_all();
  void wait_for_protection();
  void wipe_from(size_t first);

  void roll_back_data();
  void roll_back_archive();
  void lose_archive_volume();
  void empty_bucket();
  void empty_bucket_while_base_waits();
  void hinder_shipping();
  void stall_backup();
  void step_clocks();
  void interrupt_node();
  void rotate_key();
  void force_recovery();
  void corrupt_and_rebuild();
  void lose_site();

  world world_;
  std::mt19937_64 chance_;
  std::vector<machine*> hosts_;
  archive_bucket bucket_;
  archive_audit audit_{world_, bucket_.disk};
  /// Each has all machines at one moment, since the cluster got its id.
  std::vector<std::vector<volume_snapshot>> snapshots_;
  std::vector<std::string> keys_;
  uint64_t shipped_percent_ = 100; // of the waiting files, in each pass
  bool has_stepped_back_ = false;
};

bool archive_incidents::wait_until(const char* goal,
                                   const std::function<bool()>& condition) {
  const auto deadline = world_.now_us() + 90 * second;
  while (fine() && !condition()) {
    if (world_.now_us() > deadline)
      world_.complain(std::string{"timed out before "} + goal);
    world_.run_until(world_.now_us() + second / 4);
  }
  return fine();
}

void archive_incidents::observe(int64_t us) {
  for (const auto end = world_.now_us() + us;
       fine() && world_.now_us() < end;) {
    world_.run_until(std::min(end, world_.now_us() + up_to(5 * second)));
    audit_.check();
  }
}

void archive_incidents::keep_shipping() {
  for (auto* host : hosts_)
    if (host->up())
      bucket_.move_some(*host, world_.now_us(),
                        [this] { return chance_() % 100 < shipped_percent_; });
  bucket_.expire_before(world_.now_us() - object_lifetime_us);
  world_.at(world_.now_us() + second / 2, [this] { keep_shipping(); });
}

void archive_incidents::take_snapshots() {
  auto& images = snapshots_.emplace_back();
  for (auto* host : hosts_)
    images.emplace_back(*host, chance_());
}

void archive_incidents::stop_all() {
  audit_.pause();
  for (auto* host : hosts_)
    world_.switch_off(host->id());
  world_.wires().drop_in_flight();
  // For longer than a clock steps back, so that no base's name is used twice.
  world_.run_until(world_.now_us() + clock_step_us + second);
}

/// Returns the number of acknowledged writes that the cluster has lost.
size_t archive_incidents::start_all() {
  for (auto* host : hosts_)
    world_.switch_on(host->id());
  const bool is_serving = wait_until("the cluster served", [this] {
    for (uint32_t group = 0; group < world_.groups(); ++group)
      if (!world_.leader_of(group))
        return false;
    return std::all_of(hosts_.begin(), hosts_.end(), [](auto* host) {
      return host->up() && host->whole() && !host->node()->cluster().nil();
    });
  });
  if (!is_serving)
    return 0;
  const auto lost = audit_.resume();
  // The bucket must show a new history as soon as one node raises no alert,
  // also if no client writes.
  if (one_in(2))
    audit_.pause();
  shipped_percent_ = one_in(2) ? 100 : 50;
  if (wait_until("an archive's alert ended", [this] {
        return std::any_of(hosts_.begin(), hosts_.end(), [](auto* host) {
          const auto status =
            host->up() ? host->node()->archive() : std::nullopt;
          return status && status->is_restorable;
        });
      }))
    audit_.check();
  audit_.unpause();
  wait_for_protection();
  return lost;
}

void archive_incidents::wait_for_protection() {
  shipped_percent_ = 100;
  wait_until("writes succeeded", [this, since = world_.now_us()] {
    return audit_.served_since(since);
  });
  wait_until("the archive's alert ended", [this, since = world_.now_us()] {
    return std::all_of(hosts_.begin(), hosts_.end(), [&](auto* host) {
      const auto status =
        host->up() ? host->node()->archive() : actors::archive_status{};
      return !status ||
             (status->is_restorable && status->last_error.empty() &&
              status->unprotected_us + second / 10 < world_.now_us() - since);
    });
  });
  if (fine())
    audit_.check();
}

void archive_incidents::wipe_from(size_t first) {
  snapshots_.clear();
  for (auto i = first; i < hosts_.size(); ++i) {
    hosts_[i]->wipe();
    world_.wires().replaced(hosts_[i]->id());
  }
}

// -- incidents ----------------------------------------------------------------

void archive_incidents::roll_back_data() {
  observe(up_to(10 * second));
  stop_all();
  const bool shares_volume = one_in(2);
  for (auto& image : snapshots_[chance_() % snapshots_.size()]) {
    image.roll_back_data();
    if (shares_volume)
      image.roll_back_archive();
  }
  start_all();
}

void archive_incidents::roll_back_archive() {
  shipped_percent_ = 0;
  observe(up_to(3 * second));
  const auto id = any_archiver().id();
  world_.switch_off(id);
  snapshots_.back()[id - 1].roll_back_archive();
  world_.switch_on(id);
  shipped_percent_ = 100;
}

void archive_incidents::lose_archive_volume() {
  shipped_percent_ = 0;
  observe(up_to(3 * second));
  remove_files_below(any_archiver().disk(), machine::archive_directory);
  shipped_percent_ = 100;
}

void archive_incidents::empty_bucket() {
  world_.tell("INCIDENT the bucket is emptied");
  for (auto* host : hosts_)
    if (auto* node = host->node();
        !node || (node->archive() && !node->demand_base()))
      return;
  bucket_.expire_before(never);
  shipped_percent_ = one_in(2) ? 0 : 25;
  audit_.check();
  if (one_in(2)) {
    world_.run_until(world_.now_us() + up_to(second / 2));
    world_.crash(any_archiver().id(), second / 2);
  }
  observe(up_to(8 * second));
  wait_for_protection();
}

// No operator requests a base afterwards, so only shipping tells the nodes.
void archive_incidents::empty_bucket_while_base_waits() {
  world_.tell("INCIDENT the bucket is emptied while a base waits");
  const auto status_of = [](machine* host) {
    return host->up() ? host->node()->archive() : std::nullopt;
  };
  bucket_.moves_bases = false;
  if (auto* node = hosts_[0]->node(); node && one_in(2))
    std::ignore = node->demand_base();
  wait_until("a base waited", [&] {
    const auto status = status_of(hosts_[0]);
    return status && status->has_waiting_base;
  });
  observe(up_to(3 * second));
  bucket_.expire_before(never);
  std::map<machine*, int64_t> lost_bases;
  for (auto* host : hosts_)
    if (const auto status = status_of(host)) {
      lost_bases[host] = status->shipped_base_at;
      bucket_.check_base(*host);
    }
  bucket_.moves_bases = true;
  if (one_in(3))
    world_.crash(1, second / 2);
  // The guarantee cannot hold before a node's next scan of its directory.
  wait_until("the nodes had scanned their archives", [&] {
    return std::ranges::all_of(lost_bases, [&](const auto& lost) {
      const auto status = status_of(lost.first);
      return status &&
             (!status->is_restorable || status->shipped_base_at != lost.second);
    });
  });
  if (fine())
    audit_.check();
  wait_for_protection();
}

void archive_incidents::hinder_shipping() {
  shipped_percent_ = one_in(2) ? 0 : 25;
  observe(up_to(object_lifetime_us));
  shipped_percent_ = one_in(2) ? 100 : 50;
}

void archive_incidents::stall_backup() {
  const auto duration_us = up_to(3 * object_lifetime_us / 2);
  actors::backup_request order;
  order.destination = "backup/" + std::to_string(world_.now_us());
  order.may_complete = [this, end = world_.now_us() + duration_us](
                         const auto&) { return world_.now_us() > end; };
  order.on_done = [](const auto&) {};
  if (auto* node = any_archiver().node())
    node->back_up(std::move(order));
  observe(duration_us);
}

void archive_incidents::step_clocks() {
  const bool steps_back = one_in(2) && !std::exchange(has_stepped_back_, true);
  const auto by_us = steps_back ? -clock_step_us : clock_step_us;
  const bool is_down = one_in(3);
  if (is_down) {
    shipped_percent_ = 0;
    observe(up_to(4 * second));
    stop_all();
  }
  for (auto* host : hosts_)
    host->jump_wall_clock(by_us);
  audit_.on_clock_step(by_us);
  if (is_down) {
    for (auto* host : hosts_)
      world_.switch_on(host->id());
    audit_.unpause();
  } else if (one_in(2)) { // before an archiver has compared the clocks
    world_.run_until(world_.now_us() + up_to(second));
    for (auto* host : hosts_)
      world_.crash(host->id(), second / 2);
  }
  observe(2 * clock_step_us);
  if (is_down)
    shipped_percent_ = 100;
}

void archive_incidents::interrupt_node() {
  auto& host = any_archiver();
  if (hosts_.size() > 1 && one_in(2)) {
    for (auto* other : hosts_)
      if (other != &host) {
        world_.wires().cut(host.id(), other->id());
        world_.wires().cut(other->id(), host.id());
      }
  } else if (host.running()) {
    host.kill_after(chance_() % 40);
  }
  observe(up_to(8 * second));
  host.heal();
  world_.wires().heal_all();
}

void archive_incidents::rotate_key() {
  const std::string key(64, static_cast<char>('1' + keys_.size()));
  stop_all();
  for (auto* host : hosts_)
    host->set_keys(*persistence::payload_key::parse(key, keys_));
  keys_.push_back(key);
  if (start_all() != 0)
    world_.complain("a restart has lost acknowledged writes");
  for (uint32_t group = 0; fine() && group < world_.groups(); ++group) {
    domain::enable_encryption command;
    command.tenant.bytes[15] = static_cast<uint8_t>(group);
    world_.insist(command);
  }
}

void archive_incidents::force_recovery() {
  stop_all();
  wipe_from(1);
  hosts_[0]->set_recover(true);
  start_all();
  hosts_[0]->set_recover(false);
  world_.crash(1, second / 2); // or the next recovery would continue this one
  wait_for_protection();
}

void archive_incidents::corrupt_and_rebuild() {
  if (hosts_.size() > 1)
    return interrupt_node();
  wait_for_protection();
  stop_all();
  auto& host = *hosts_[0];
  host.contents().corrupt_format(chance_());
  if (one_in(3))
    host.contents().corrupt_log(chance_());
  else if (!one_in(4))
    host.contents().zero_log_end(chance_());
  if (!host.rebuild())
    return lose_site();
  if (start_all() != 0)
    world_.complain("a rebuild succeeded, but has lost acknowledged writes");
}

void archive_incidents::lose_site() {
  const auto point = audit_.find_restore(0);
  if (!point) { // `check` has required an alert for this
    if (hosts_[0]->switched_off())
      world_.complain("nothing can be restored: " + point.reason().detail);
    return;
  }
  auto download = bucket_.disk;
  auto catalog = point->catalog;
  catalog.storage = &download;
  stop_all();
  wipe_from(0);
  if (const auto restored = hosts_[0]->restore(catalog, point->bounds);
      !restored)
    return world_.complain("a repeated restore failed: " +
                           restored.reason().detail);
  start_all();
}

report archive_incidents::run() {
  using incident = std::pair<const char*, void (archive_incidents::*)()>;
  static constexpr incident incidents[] = {
    {"the data is rolled back", &archive_incidents::roll_back_data},
    {"the data is rolled back", &archive_incidents::roll_back_data},
    {"an archive is rolled back", &archive_incidents::roll_back_archive},
    {"an archive vanishes", &archive_incidents::lose_archive_volume},
    {"shipping is hindered", &archive_incidents::hinder_shipping},
    {"a backup stalls", &archive_incidents::stall_backup},
    {"the clocks step", &archive_incidents::step_clocks},
    {"a node is interrupted", &archive_incidents::interrupt_node},
    {"the key rotates", &archive_incidents::rotate_key},
    {"a recovery is forced", &archive_incidents::force_recovery},
    {"files are corrupt", &archive_incidents::corrupt_and_rebuild},
    {"the site is lost", &archive_incidents::lose_site}};
  audit_.start();
  keep_shipping();
  start_all();
  for (int round = 0; round < incidents_per_run && fine(); ++round) {
    take_snapshots();
    const auto& [name, strike] = incidents[chance_() % std::size(incidents)];
    world_.tell(std::string{"INCIDENT "} + name);
    (this->*strike)();
    observe(up_to(6 * second));
  }
  wait_for_protection();
  if (fine() && one_in(3))
    empty_bucket();
  // The second time, a node may have used its one replacement of the interval.
  for (int round = 0; round < 2 && fine() && one_in(2); ++round)
    empty_bucket_while_base_waits();
  return {
    world_.complaints_so_far(), world_.steps(), world_.trace(), world_.now_us(),
    world_.waits().size(),      world_.actors()};
}

} // namespace

report run_archive_incidents(uint64_t seed, std::ostream* trace) {
  return archive_incidents{seed, trace}.run();
}

} // namespace queen::sim
