#include "tests/sim/machine.hpp"

#include "actors/node/archive/archive_restore.hpp"
#include "actors/node/recovery/rebuild.hpp"
#include "actors/runtime/inspection.hpp"
#include "config/ensure.hpp"
#include "tests/sim/checkers/history.hpp"
#include "tests/sim/damage.hpp"
#include "tests/sim/foreign_files.hpp"
#include "tests/sim/watched_store.hpp"

#include <caf/send.hpp>

namespace queen::sim {

namespace {

constexpr std::string_view too_many_files = "Too many open files";

// A founding member can be caught up before its first write is durable. If it
// crashes then, it restarts like a node with a new disk.
bool has_applied_entries(actors::node& node, uint32_t groups) {
  for (uint32_t group = 0; group < groups; ++group)
    if (node.status(group).applied.load() == 0)
      return false;
  return true;
}

} // namespace

// Stands where the product has its link to another node.
actors::peer_link_actor::behavior_type
machine::link(actors::peer_link_actor::pointer self, machine* from,
              raft::node_id to, std::string address) {
  actors::enable_inspection(self, &actors::stateless);
  return {[from, to, address](actors::post& peer_message) {
    if (!from->dying_)
      from->around_.post(from->options_.id, to, address,
                         std::move(peer_message.message));
  }};
}

machine::machine(surroundings& around, options what)
  : around_(around), options_(std::move(what)), chance_(options_.seed) {
  config_.set("scheduler.policy", caf::atom("testing"));
  if (options_.broken == sabotage::disk_ignores_sync)
    view_of_disk_.ignore_sync();
  if (options_.occupied)
    create_foreign_files(disk_);
}

machine::~machine() {
  if (system_)
    kill();
}

result<std::unique_ptr<persistence::store>>
machine::open_store(const std::string& directory) {
  using store_state = disk_contents::store_state;
  const error corrupt{errc::damaged, directory + ": checksum mismatch"};
  const auto state = contents().state_of(directory);
  if (state == store_state::fails_to_open)
    return corrupt;
  auto key = directory;
  if (options_.repairs && directory.starts_with("node/group-"))
    key = TRY(contents().store_key(directory, chance_()));
  auto opened = persistence::open_memory_store(volume_, key);
  if (!opened)
    return opened;
  // "node/group-2"
  auto group = static_cast<uint32_t>(
    std::stoul(directory.substr(directory.rfind('-') + 1)));
  watched_store::watchers who;
  who.applied = [this, group](uint64_t index, uint64_t digest) {
    if (dying_)
      return;
    around_.applied(options_.id, group, index, digest);
    turns_.report_committed(group, index);
  };
  who.full = [this] { return disk_.full(); };
  if (options_.broken == sabotage::store_loses_batch)
    who.loses = [this] { return chance_() % 100 == 0; };
  who.erased_range = [this](std::string_view begin, size_t rows) {
    turns_.on_erased_range(begin, rows);
  };
  who.touched = &turns_.current().rows_touched;
  if (state == store_state::fails_verification)
    who.verify_error = corrupt;
  who.read_error = [this] {
    switch_point();
    return next_read_error();
  };
  return std::unique_ptr<persistence::store>(new watched_store(
    with_random_buffer(std::move(*opened), chance_), std::move(who)));
}

// Only actors meet it, not the checks that look at the store from outside.
std::optional<error> machine::next_read_error() {
  // A real process ends before the exception is thrown. Here it would end a
  // tenant group and leave the actors that it loaded behind, or be caught where
  // a received snapshot is compared with the store.
  if (turns_.current().kind == actor_kind::tenant_group ||
      turns_.current().kind == actor_kind::other || failing_read_ == 0 ||
      --failing_read_ != 0)
    return std::nullopt;
  read_failed_ = true;
  return error{chance_() % 2 == 0 ? errc::damaged : errc::io_failed,
               "node/group/000007.sst: a block cannot be read"};
}

bool machine::meant_to_fall(const error& why) const {
  return doomed_ || read_failed_ || (may_refuse_ && !why.detail.empty()) ||
         (disk_.full() && why.code == errc::io_failed &&
          why.detail.ends_with("No space left on device"));
}

void machine::boot() {
  ++life_;
  stopping_ = false;
  options_.previous_release = options_.previous_release && life_ == 1;
  turns_.on_boot();
  measured_available_.reset();
  damage spoiled;
  if (auto which = std::exchange(damaged_, 0))
    spoiled = inject_damage(disk_, *volume_, which / 2);
  whole_ = whole_ && spoiled.path.empty();
  // Its steady clock begins anew, anywhere.
  steady_.start(around_.now_us(), 1 + static_cast<int64_t>(chance_() % second));
  system_ = std::make_unique<caf::actor_system>(config_);
  scheduler_ =
    &dynamic_cast<caf::scheduler::test_coordinator&>(system_->scheduler());
  set_clock();
  auto settings = random_settings(options_, chance_);
  actors::node_parts parts;
  parts.env = this;
  parts.disk = &view_of_disk_;
  // As on machines with few and with many cores.
  if (auto lanes = chance_() % 6; lanes > 0)
    parts.lanes = actors::lane_plan{lanes};
  queue_.attach(*scheduler_, parts.lanes.tables());
  parts.open_store = [this](const std::string& directory) {
    auto store = open_store(directory);
    if (store)
      (*store)->payload_key = options_.keys;
    return store;
  };
  parts.fatal = [this](const error& why) {
    reported_failure_ = true;
    if (!dying_)
      around_.fell(options_.id, meant_to_fall(why) ? "" : why.detail);
  };
  // Until it has caught up, it is as little help as an emptied member.
  parts.notice = [this](const std::string& text) {
    const bool torn = text.starts_with("the end of the log is torn");
    whole_ = whole_ && !torn;
    lost_tail_ |= torn;
  };
  if (options_.members.size() > 1 || options_.repairs)
    parts.link_to = [this, linked = std::set<raft::node_id>{}](
                      raft::node_id to, const raft::member& member) mutable {
      if (!linked.insert(to).second)
        around_.reconnect(options_.id, to);
      return system_->spawn(link, this, to, member.raft);
    };
  if (options_.archives)
    add_archive(settings, parts);
  if (options_.repairs)
    return boot_repairing(std::move(settings), std::move(parts));
  // People try other settings, and start a second process now and then.
  bool tries_more = chance_() % 4 == 0;
  if (tries_more && spoiled.path.empty() && disk_.bytes("node/FORMAT")) {
    auto others = settings;
    ++others.groups;
    must_refuse(others, parts, "QUEEN_RAFT_GROUPS is");
  }
  auto node = actors::node::boot(*system_, settings, parts);
  if (node && tries_more)
    must_refuse(settings, parts, "another process");
  if (node && !spoiled.must_refuse) {
    node_ = std::move(*node);
    edge_ = edge::make(around_, *node_, view_of_disk_, *this);
    edge_->tick(steady_us());
    return;
  }
  std::string why = "it boots without all of " + spoiled.path;
  if (!node) {
    auto& said = node.reason();
    // Who runs it reads that, and gives it a directory of its own.
    bool refuses = options_.occupied && spares_others() && life_ == 1 &&
                   said.detail.find("node") != std::string::npos;
    if (refuses)
      wipe();
    bool damaged = !spoiled.path.empty() &&
                   said.detail.find(spoiled.path) != std::string::npos;
    undo(spoiled, disk_, *volume_);
    why = damaged || refuses || meant_to_fall(said) ||
              said.detail.ends_with(too_many_files)
            ? ""
            : "it does not boot: " + said.detail;
  }
  around_.fell(options_.id, why);
}

void machine::boot_repairing(actors::node_settings settings,
                             actors::node_parts parts) {
  whole_ = false;
  settings.recover_members = recover_;
  settings.verify_stores = chance_() % 2 == 0;
  parts.warn = [this](const std::string& text) { warnings_.insert(text); };
  parts.fatal = [this](const error& why) {
    if (dying_)
      return;
    warnings_.insert(why.detail);
    around_.fell(options_.id, why.code == errc::internal ? why.detail : "");
  };
  parts.store_failed = [this](const error& why) {
    repair_->on_storage_failure(why);
  };
  repair_ = std::make_unique<repairing_process>(settings, parts, parts.fatal);
  const auto resumed = repair_->resume();
  if (!resumed)
    return;
  auto node = actors::node::boot(*system_, *resumed, parts);
  if (!node)
    return repair_->on_storage_failure(node.reason());
  node_ = std::move(*node);
  edge_ = edge::make(around_, *node_, view_of_disk_, *this);
  edge_->tick(steady_us());
}

void machine::scrub() {
  const auto store =
    "node/group-" + std::to_string(chance_() % options_.groups);
  if (chance_() % 8 == 0 &&
      contents().state_of(store) != disk_contents::store_state::intact)
    repair_->on_storage_failure({errc::damaged, store + ": checksum mismatch"});
}

actors::restore_wiring machine::wiring_to_restore(persistence::disk& source) {
  actors::restore_wiring wiring;
  wiring.env = this;
  wiring.source = &source;
  wiring.target = &view_of_disk_;
  wiring.log.segment_bytes = segment_bytes;
  wiring.open_store = [this](const std::string& directory) {
    return open_store(directory);
  };
  return wiring;
}

result<void> machine::restore(const persistence::archive_catalog& catalog,
                              const actors::replay_bounds& bounds) {
  const auto restored =
    actors::restore_archive(wiring_to_restore(*catalog.storage), catalog,
                            bounds, actors::restore_purpose::recovery, "node");
  return restored ? result<void>{} : restored.reason();
}

result<void> machine::rebuild() {
  actors::node_parts parts;
  parts.disk = &view_of_disk_;
  parts.open_store = [this](const std::string& directory) {
    return open_store(directory);
  };
  return actors::rebuild_directory(random_settings(options_, chance_), parts);
}

result<void> machine::restore(persistence::disk& source,
                              const std::string& backup) {
  const auto restored =
    actors::restore(wiring_to_restore(source), backup, "node");
  disk_.crash(chance_());
  return restored ? result<void>{} : restored.reason();
}

std::set<std::string> machine::take_warnings() {
  if (listening())
    warnings_.insert(repair_->report());
  return std::exchange(warnings_, {});
}

void machine::must_refuse(const actors::node_settings& settings,
                          const actors::node_parts& parts,
                          const std::string& why) {
  auto second = actors::node::boot(*system_, settings, parts);
  // No run goes on with two nodes in one machine.
  ENSURE(!second);
  if (second.reason().detail.find(why) == std::string::npos &&
      !second.reason().detail.ends_with(too_many_files) &&
      !meant_to_fall(second.reason()))
    around_.object(options_.id, "instead of '" + why +
                                  "' it says: " + second.reason().detail);
}

void machine::kill() {
  dying_ = true;
  if (edge_)
    edge_->cut();
  disk_.fail_from(0);
  if (node_)
    node_->abandon();
  queue_.release_all();
  // What waits for a time will not see it.
  for (int round = 0; round < 2; ++round) {
    while (scheduler_->has_job())
      scheduler_->run_once();
    scheduler_->clock().cancel_all();
    while (scheduler_->has_job())
      scheduler_->run_once();
    node_.reset();
  }
  repair_.reset();
  if (auto left = actors(); left != 0)
    around_.fell(options_.id, std::to_string(left) + " actors outlive it");
  system_->await_actors_before_shutdown(false);
  system_.reset();
  scheduler_ = nullptr;
  disk_.crash(chance_());
  dying_ = doomed_ = false;
  read_failed_ = reported_failure_ = false;
  announcements_.clear();
  turns_.on_kill();
  failing_read_ = 0;
  fails_after_ = 0;
  paused_until_ = 0;
}

bool machine::spares_others() {
  return !options_.occupied || has_foreign_files(disk_);
}

void machine::add_archive(actors::node_settings& settings,
                          actors::node_parts& parts) {
  settings.archive.directory = archive_directory;
  // At the longer interval, several checkpoints pass between two files.
  settings.archive.interval_us = chance_() % 2 ? second / 10 : 3 * second;
  settings.archive.file_bytes = 8 << 10;
  settings.archive.next_base = [](domain::time_us last) {
    return last < wall_base + 5 * second ? last + 5 * second : INT64_MAX;
  };
  if (options_.repairs) {
    settings.archive.interval_us = chance_() % 2 ? second / 2 : 2 * second;
    settings.archive.base_timeout_us = base_timeout_us;
    settings.archive.next_base = [](domain::time_us last) {
      return last + base_interval_us;
    };
  }
  parts.warn = [this](const std::string& text) {
    // Each of these warnings comes with an alert, so a silent gap has no
    // excuse.
    archive_failed_ |= text.starts_with("archive: gap")
                         ? was_disk_limited_
                         : text.starts_with("archive:") && !disk_.powerless();
  };
}

void machine::wipe() {
  whole_ = foreign_ = false;
  options_.occupied = false;
  disk_ = {};
  volume_ = std::make_shared<persistence::memory_volume>(&disk_);
}

void machine::corrupt_tail(uint64_t which) {
  whole_ = false;
  // Until a boot has cut the corrupt batch, a second fault would hit the batch
  // before it. That is corruption inside the log, which must prevent the boot.
  if (!std::exchange(tail_corrupt_, true))
    corrupt_log_tail(disk_, which);
}

void machine::give(data other) {
  disk_ = std::move(other.disk);
  volume_ = std::move(other.volume);
  may_refuse_ = foreign_ = true;
}

void machine::flush() {
  if (!disk_.full())
    for (uint32_t group = 0; group < options_.groups; ++group)
      (void)node_->store(group).flush();
}

void machine::kill_after(uint64_t disk_operations) {
  doomed_ = true;
  disk_.fail_from(disk_.operations() + disk_operations);
}

int64_t machine::steady_us() {
  switch_point();
  auto now = around_.now_us();
  auto leaps =
    options_.broken == sabotage::clock_leaps ? now / (3 * second) : 0;
  return steady_.at(now) + leaps * 5 * second;
}

void machine::set_clock() {
  scheduler_->clock().current_time = caf::actor_clock::time_point{
    std::chrono::microseconds{steady_.at(around_.now_us())}};
}

size_t machine::ready() const {
  if (!up() || busy_until() > around_.now_us())
    return 0;
  return scheduler_->jobs.size();
}

void machine::maybe_fail(caf::resumable& who) {
  if (fails_after_ > 1)
    --fails_after_;
  if (fails_after_ != 1 || !can_be_loaded_again(kind_of(who)))
    return;
  fails_after_ = 0;
  auto& actor = static_cast<caf::scheduled_actor&>(who);
  actor.enqueue(nullptr, caf::make_message_id(caf::message_priority::high),
                caf::make_message(caf::exit_msg{
                  actor.address(), caf::exit_reason::unhandled_exception}),
                nullptr);
}

void machine::run(size_t which) {
  set_clock();
  read_announcements();
  auto* actor = queue_.take(which, around_.now_us());
  if (!actor)
    return;
  if (around_.is_tracing())
    around_.tell("n" + std::to_string(id()) + " " + name_of(*actor));
  maybe_fail(*actor);
  turns_.run(*actor, queue_);
  if (read_failed_ && !reported_failure_)
    around_.fell(options_.id, "it went on after a read of its store failed");
  // Not every actor that hears of it ends the node.
  if (disk_.powerless())
    around_.fell(options_.id, "");
}

void machine::switch_point() {
  if (!uses_shared_rows(turns_.current().kind))
    return;
  queue_.maybe_suspend(*turns_.current().actor, [this](int64_t us) {
    const auto suspended = std::exchange(turns_.current(), {});
    around_.suspend_handler(us);
    turns_.current() = suspended;
    set_clock();
  });
}

int64_t machine::due() const {
  if (!up())
    return never;
  auto first = queue_.due();
  auto& timers = scheduler_->clock().schedule();
  if (!timers.empty()) {
    auto at = std::chrono::ceil<std::chrono::microseconds>(
      timers.begin()->first.time_since_epoch());
    first = std::min(first, steady_.when(at.count()));
  }
  if (scheduler_->has_job())
    first = std::min(first, busy_until());
  return std::max(first, busy_until());
}

void machine::wake() {
  set_clock();
  scheduler_->clock().trigger_expired_timeouts();
  queue_.wake(around_.now_us());
}

void machine::heal() {
  queue_.sync_takes(50, 400);
  queue_.crowd(0, 0);
  drift(0);
  paused_until_ = 0;
  disk_.fail_from(UINT64_MAX);
  disk_.set_full(false);
  view_of_disk_.refuse_files(false);
  set_disk_high(false);
  set_disk_size(std::nullopt);
  doomed_ = false;
  fails_after_ = failing_read_ = 0;
}

void machine::arrived(raft::node_id from, actors::peer_message what) {
  if (listening())
    repair_->on_message(what, steady_us());
  else
    node_->on_peer_message(from, std::move(what));
}

void machine::heard(raft::node_id from, const std::string& announced) {
  if (listening())
    return repair_->on_announcement(from, announced);
  announcements_.emplace_back(from, announced);
  if (!paused())
    read_announcements();
}

void machine::read_announcements() {
  for (auto& [from, announced] : std::exchange(announcements_, {}))
    node_->on_announcement(from, announced);
}

void machine::connected(raft::node_id with) {
  if (up())
    node_->on_peer_connected(with);
}

void machine::disconnected(raft::node_id with) {
  node_->on_peer_disconnected(with);
}

void machine::set_disk_size(std::optional<uint64_t> bytes) {
  disk_size_ = bytes;
  view_of_disk_.set_available(bytes);
  was_disk_limited_ |= bytes.has_value();
}

uint64_t machine::stored_bytes() {
  uint64_t bytes = 0;
  for (uint32_t group = 0; group < options_.groups; ++group)
    bytes += node_->store(group).size().disk_bytes;
  if (const auto names = disk_.list("node/log"))
    for (const auto& name : *names)
      if (const auto* content = disk_.bytes("node/log/" + name))
        bytes += content->size();
  return bytes;
}

// Only after a change, because a store in memory counts its rows one by one.
void machine::measure_space() {
  if (disk_size_)
    view_of_disk_.set_available(*disk_size_ -
                                std::min(*disk_size_, stored_bytes()));
  const auto space = view_of_disk_.space("node");
  if (space &&
      std::exchange(measured_available_, space->available) != space->available)
    node_->measure_space();
}

void machine::tick() {
  if (listening())
    return;
  tail_corrupt_ = false;
  if (repair_) {
    if (node_->caught_up())
      repair_->finish();
    scrub();
  }
  queue_.reassign_threads();
  if (!paused()) {
    read_announcements();
    measure_space();
    node_->tick();
    node_->start_due_base();
    edge_->tick(steady_us());
  }
  whole_ = whole_ ||
           (node_->caught_up() && has_applied_entries(*node_, options_.groups));
}

} // namespace queen::sim
