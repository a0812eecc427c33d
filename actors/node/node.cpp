#include "actors/node/node.hpp"

#include "actors/domain/meta_rows.hpp"
#include "actors/node/archive/archiver.hpp"
#include "actors/node/directory_layout.hpp"
#include "actors/node/plaintext_purge.hpp"
#include "actors/node/recovery/log_recovery.hpp"
#include "actors/node/recovery/survivor_watch.hpp"
#include "actors/partition/block_loader.hpp"
#include "actors/partition/partition_state.hpp"
#include "actors/protocol/tenant_guard.hpp"
#include "actors/replication/applier/checkpointer.hpp"
#include "actors/replication/applier/reclaim_planner.hpp"
#include "actors/replication/snapshot/same_cluster.hpp"
#include "actors/replication/snapshot/snapshot_names.hpp"
#include "actors/runtime/inspection.hpp"
#include "actors/runtime/io_actor.hpp"
#include "actors/runtime/lane_actor.hpp"
#include "actors/tenant_group/registry_query.hpp"
#include "config/version.hpp"

#include <caf/scoped_actor.hpp>
#include <caf/send.hpp>
#include <caf/typed_event_based_actor.hpp>

#include <algorithm>
#include <charconv>

namespace queen::actors {

namespace {

struct watch {
  caf::strong_actor_ptr actor;
};

} // namespace

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::watch)

namespace queen::actors {

namespace {

constexpr const char* probe_file = "FORMAT.room";
constexpr size_t boot_probe_bytes = 1 << 20;
// Dedup ids get 1/N of the tail cache.
constexpr size_t dedup_ids_divisor = 2;
// The election timeout in Raft ticks (raft::options).
constexpr int64_t election_ticks = 10;
// From a write to the announcement that accounts for it, at most.
constexpr int64_t space_report_us = 1'000'000;

// Monitors the essential actors: if one of them exits unexpectedly, the process
// must exit too.
using supervisor_actor = caf::typed_actor<caf::reacts_to<watch>>;

supervisor_actor::behavior_type
supervise(supervisor_actor::pointer self,
          std::function<void(const error&)> fatal) {
  self->set_down_handler([self,
                          fatal = std::move(fatal)](const caf::down_msg& m) {
    if (m.reason != caf::exit_reason::normal &&
        m.reason != caf::exit_reason::user_shutdown)
      fatal({errc::internal, "an essential actor failed: " +
                               describe_exit_reason(m.reason, self->system())});
  });
  enable_inspection(self, &stateless);
  return {[self](const watch& w) {
    self->monitor(caf::actor_cast<caf::actor_addr>(w.actor));
  }};
}

} // namespace

/// Wraps an actor that is not listed for inspection.
static live_actor unnamed(caf::actor actor) {
  live_actor out;
  out.handle = std::move(actor);
  return out;
}

template <class Handle>
static live_actor core_actor(const Handle& actor, std::string_view kind,
                             std::optional<uint32_t> group = std::nullopt) {
  live_actor out;
  out.id =
    (group ? actor_id_builder{kind, *group} : actor_id_builder{kind}).take();
  out.kind = kind;
  out.group = group;
  out.name = kind;
  out.handle = caf::actor_cast<caf::actor>(actor);
  return out;
}

/// What all Raft groups of the node use.
struct node::shared_actors {
  log_writer_actor writer;
  log_reader_actor reader; // null: standalone
  checkpointer_actor checkpointer;
  store_drainer_actor store_writer;
  std::shared_ptr<tail_budget> tails;
  std::shared_ptr<actor_budget> loaded_actors;
  std::shared_ptr<block_loaders> loaders;
};

node::node(caf::actor_system& system, node_settings settings, node_parts parts)
  : system_(system), settings_(std::move(settings)), parts_(std::move(parts)),
    format_(*parts_.disk, settings_.directory),
    formats_(std::make_shared<format_agreement>(
      settings_.self, announcement{settings_.highest_level, 0, {}, version})),
    foreign_peers_(settings_.addresses.empty() ? settings_.members
                                               : settings_.addresses) {}

node::~node() {
  stop();
}

result<std::unique_ptr<node>> node::boot(caf::actor_system& system,
                                         node_settings settings,
                                         node_parts parts) {
  std::unique_ptr<node> booted{
    new node(system, std::move(settings), std::move(parts))};
  TRY(booted->start());
  return booted;
}

result<void> node::start() {
  TRY(parts_.disk->make_directory(settings_.directory));
  lock_ = TRY(parts_.disk->lock(settings_.directory));
  TRY(check_format());
  // On a full disk, the spare segments are the space that the boot needs.
  TRY(persistence::log::remove_spares(*parts_.disk,
                                      log_directory(settings_.directory)));
  TRY(remove_stale_snapshots());
  TRY(check_free_space());
  TRY(persistence::catch_read_failure([this] { return open_stores(); }));
  if (!settings_.archive.directory.empty())
    settings_.log.archive =
      std::make_shared<persistence::archive_hold>(settings_.groups);
  auto recovered =
    TRY(persistence::catch_read_failure([this] { return recover_log(); }));
  const auto& on_failure =
    parts_.store_failed ? parts_.store_failed : parts_.fatal;
  for (auto& opened : groups_)
    opened->store->on_read_failure(on_failure);
  learn_cluster();
  measure_space();
  guard_tenants(recovered);
  spawn(std::move(recovered));
  connect_purge();
  return {};
}

result<void> node::check_format() {
  const bool exists = TRY(format_.load());
  if (!exists)
    return {}; // a fresh directory: written when there is a log
  if (format_.groups() == 0) {
    // A restore writes the log last, so beside one the digit is likely corrupt.
    const auto names = TRY(parts_.disk->list(settings_.directory));
    const bool has_log = std::ranges::contains(names, "log");
    return error{has_log ? errc::damaged : errc::recovery_needed,
                 settings_.directory + " contains an incomplete restore: empty "
                                       "the directory and restore again"};
  }
  return format_.check_groups(settings_.groups);
}

// Removes snapshots that were in transit when the node stopped. Other files
// stay, because the directory may predate Queen.
result<void> node::remove_stale_snapshots() {
  const auto prefix = settings_.directory + snapshots_directory;
  const auto directory = prefix.substr(0, prefix.size() - 1);
  TRY(parts_.disk->make_directory(directory));
  const auto names = TRY(parts_.disk->list(directory));
  for (const auto& name : names)
    if (is_snapshot_name(name))
      TRY(parts_.disk->remove_directory(prefix + name));
  return {};
}

// RocksDB aborts without a message if the disk has no space for the files that
// it writes when it opens.
result<void> node::check_free_space() {
  auto path = settings_.directory + "/" + probe_file;
  auto probe = TRY(parts_.disk->create(path));
  auto written = probe->write_at(0, std::string(boot_probe_bytes, '\0'));
  auto removed = parts_.disk->remove(path);
  return written ? removed : written;
}

result<void> node::open_stores() {
  auto verify_budget = settings_.verify_bytes_max;
  for (uint32_t g = 0; g < settings_.groups; ++g) {
    auto opened = std::make_unique<group>();
    opened->store =
      TRY(parts_.open_store(store_directory(settings_.directory, g)));
    if (const auto bytes = opened->store->size().disk_bytes;
        settings_.verify_stores && bytes <= verify_budget) {
      TRY(opened->store->verify());
      opened->verified = true;
      verify_budget -= bytes;
    }
    opened->state = std::make_unique<applier_state>(*opened->store);
    TRY(opened->state->load());
    opened->status->level = opened->state->level();
    opened->status->clock.attach(peer_clocks_, g, settings_.reset_clock);
    if (settings_.fork)
      opened->status->clock.on_peer_clock(*parts_.env,
                                          settings_.fork->stamps[g]);
    groups_.push_back(std::move(opened));
  }
  return {};
}

result<std::vector<raft::restored>> node::recover_log() {
  std::vector<opened_store> stores;
  stores.reserve(groups_.size());
  for (auto& g : groups_)
    stores.push_back({*g->store, *g->state});
  auto recovered =
    TRY(actors::recover_log(settings_, parts_, format_, std::move(stores)));
  log_ = std::move(recovered.log);
  if (!format_.joining().groups.empty())
    survivor_ = std::make_unique<survivor_watch>(settings_, parts_, format_,
                                                 recovered.groups);
  if (auto cluster = domain::parse_uuid(format_.cluster()))
    formats_->set_cluster(*cluster);
  if (auto recovery = domain::parse_uuid(format_.recovery_id()))
    formats_->set_recovery(*recovery);
  return std::move(recovered.groups);
}

void node::guard_tenants(const std::vector<raft::restored>& recovered) {
  if (!settings_.shared)
    return;
  std::vector<tenant_guard::replica> replicas;
  replicas.reserve(groups_.size());
  for (uint32_t g = 0; g < groups_.size(); ++g)
    replicas.push_back(
      {groups_[g]->store, groups_[g]->status,
       recovered[g].snapshot_index + recovered[g].entries.size()});
  tenants_ = std::make_shared<tenant_guard>(settings_.self, *settings_.shared,
                                            std::move(replicas), formats_);
}

void node::spawn(std::vector<raft::restored> recovered) {
  auto supervisor = system_.spawn(supervise, parts_.fatal);
  auto add_supervised = [&](live_actor actor) {
    caf::anon_send(supervisor,
                   watch{caf::actor_cast<caf::strong_actor_ptr>(actor.handle)});
    core_actors_.push_back(std::move(actor));
  };
  const auto shared = spawn_shared();
  start_snapshots snapshot_groups;
  for (uint32_t g = 0; g < groups_.size(); ++g) {
    auto& own = *groups_[g];
    own.last_at_boot =
      recovered[g].snapshot_index + recovered[g].entries.size();
    own.raft = spawn_raft(g, std::move(recovered[g]), shared);
    own.tenants = spawn_tenant_group(g, shared);
    const auto apply = spawn_applier(g, shared);
    caf::anon_send(shared.checkpointer, add_applier{own.store.get(), apply});
    caf::anon_send(own.raft, start_raft{apply, own.tenants, snapshots_});
    snapshot_groups.groups.push_back({own.store.get(), own.raft});
    add_supervised(core_actor(own.tenants, "tenant-group", g));
    add_supervised(core_actor(own.raft, "raft", g));
    add_supervised(core_actor(apply, "applier", g));
  }
  if (snapshots_) {
    caf::anon_send(snapshots_, std::move(snapshot_groups));
    add_supervised(core_actor(snapshots_, "snapshots"));
  }
  if (shared.reader) {
    caf::anon_send(
      supervisor, watch{caf::actor_cast<caf::strong_actor_ptr>(shared.reader)});
    disk_readers_.push_back(
      unnamed(caf::actor_cast<caf::actor>(shared.reader)));
  }
  if (settings_.log.archive) {
    disk_readers_.push_back(unnamed(spawn_archiver()));
    caf::anon_send(supervisor, watch{caf::actor_cast<caf::strong_actor_ptr>(
                                 disk_readers_.back().handle)});
  }
  for (auto& loader : shared.loaders->actors) {
    caf::anon_send(supervisor,
                   watch{caf::actor_cast<caf::strong_actor_ptr>(loader)});
    disk_readers_.push_back(unnamed(caf::actor_cast<caf::actor>(loader)));
  }
  add_supervised(core_actor(shared.checkpointer, "checkpointer"));
  add_supervised(core_actor(shared.store_writer, "store-writer"));
  add_supervised(core_actor(shared.writer, "log-writer"));
  core_actors_.push_back(core_actor(supervisor, "supervisor"));
}

node::shared_actors node::spawn_shared() {
  // Actors that block on the disk get their own thread, except in the
  // simulator.
  auto blocking = [this](auto behavior, auto argument) {
    return parts_.env->has_threads()
             ? system_.spawn<caf::detached>(behavior, std::move(argument))
             : system_.spawn(behavior, std::move(argument));
  };
  if (parts_.link_to)
    links_ = std::make_shared<peer_links>(settings_.self, parts_.link_to);
  log_stats_->clock = [env = parts_.env] { return env->steady_us(); };
  shared_actors out;
  // The log writer is latency-critical, so the worker pool runs it specially.
  out.writer = system_.spawn<io_actor<log_writer_actor>>([this](auto self) {
    return log_writer(self, log_.get(), log_stats_, parts_.fatal, &format_);
  });
  log_writer_ = out.writer;
  out.checkpointer = blocking(
    checkpointer,
    checkpointer_wiring{log_stats_, parts_.fatal, parts_.notice, [this] {
                          return parts_.disk->space(settings_.directory);
                        }});
  out.store_writer = blocking(store_drainer, parts_.fatal);
  if (links_) {
    out.reader = blocking(log_reader, log_->reader());
    snapshots_wiring wiring;
    wiring.env = parts_.env;
    wiring.disk = parts_.disk;
    wiring.directory = settings_.directory + snapshots_directory;
    wiring.directory.pop_back();
    wiring.format = &format_;
    wiring.formats = formats_;
    wiring.open_store = parts_.open_store;
    wiring.pace = settings_.snapshots;
    wiring.notice = parts_.notice;
    wiring.fatal = parts_.fatal;
    snapshots_ = blocking(snapshots, std::move(wiring));
  }
  out.loaders = std::make_shared<block_loaders>();
  out.loaders->latency = std::make_shared<read_latency>(settings_.slow_read_us);
  // As many as lanes, which would otherwise read in parallel themselves.
  for (size_t i = 0; i < std::max<size_t>(2, parts_.lanes.count()); ++i)
    out.loaders->actors.push_back(blocking(
      block_loader, block_loader_wiring{parts_.env, out.loaders->latency}));
  out.loaded_actors = std::make_shared<actor_budget>();
  out.loaded_actors->actors_max = settings_.loaded_actors_max;
  out.loaded_actors->group_share = settings_.loaded_actors_max / groups_.size();
  out.tails = std::make_shared<tail_budget>();
  out.tails->ids.bytes_max = settings_.tail_bytes / dedup_ids_divisor;
  out.tails->bytes_max = settings_.tail_bytes - out.tails->ids.bytes_max;
  // Reuses the probe's file name, which every boot removes.
  out.tails->ids.scratch = std::make_shared<persistence::scratch_file>(
    *parts_.disk, settings_.directory + "/" + probe_file);
  return out;
}

raft_actor node::spawn_raft(uint32_t g, raft::restored recovered,
                            const shared_actors& shared) {
  raft::options options;
  options.self = settings_.self;
  options.election_ticks = election_ticks;
  options.retain_bytes_max = settings_.retain_bytes / groups_.size();
  options.catch_up_bytes_max =
    std::max<size_t>(settings_.retain_bytes / 2, persistence::unbuffered_block);
  options.retain_ticks = settings_.retain_ticks;
  options.space_report_ticks = static_cast<uint32_t>(
    1 + space_report_us * election_ticks / settings_.election_us);
  options.seed = parts_.env->random();
  raft_wiring wiring;
  wiring.group = g;
  wiring.self = settings_.self;
  wiring.core = std::make_shared<raft::core>(options, std::move(recovered));
  formats_->set_data_status(g, wiring.core->recovery().data());
  wiring.log = shared.writer;
  wiring.log_reader = shared.reader;
  wiring.status = groups_[g]->status;
  wiring.counters = groups_[g]->counters;
  wiring.env = parts_.env;
  wiring.links = links_;
  wiring.formats = formats_;
  wiring.keys = store(g).payload_key;
  wiring.member_fitness = fitness_;
  // An empty node only copies the recovery of a survivor.
  wiring.log_members =
    settings_.recover_members && wiring.core->log().last_index() != 0;
  wiring.is_fork = settings_.fork.has_value();
  wiring.due_gaps = domain::due_gaps(store(g));
  wiring.has_stored_members =
    static_cast<bool>(store(g).get(domain::key::meta(members_row)));
  wiring.tick_us = settings_.election_us / election_ticks;
  wiring.addresses =
    settings_.addresses.empty() ? settings_.members : settings_.addresses;
  wiring.may_campaign = [upgrade = upgrade_] {
    return !upgrade->is_among_older_nodes();
  };
  wiring.notice = parts_.notice;
  wiring.fatal = parts_.fatal;
  wiring.warn = parts_.warn;
  return system_.spawn<lane_actor<raft_actor>>(
    parts_.lanes.of(lane_role::raft, g).number,
    [wiring = std::move(wiring)](auto self) {
      return raft_group(self, wiring);
    });
}

tenant_group_actor node::spawn_tenant_group(uint32_t g,
                                            const shared_actors& shared) {
  auto context = std::make_shared<group_context>();
  context->group = g;
  context->env = parts_.env;
  context->store = groups_[g]->store;
  context->limits = settings_.limits;
  context->tails = shared.tails;
  context->loaded_actors = shared.loaded_actors;
  context->loaders = shared.loaders;
  context->raft = groups_[g]->raft;
  context->status = groups_[g]->status;
  context->self = settings_.self;
  context->links = links_;
  context->formats = formats_;
  context->tenants = tenants_;
  context->lanes = parts_.lanes;
  context->notice = parts_.notice;
  context->warn = parts_.warn;
  return system_.spawn<lane_actor<tenant_group_actor>>(
    parts_.lanes.of(lane_role::tenant_group, g).number,
    [this, context](auto self) {
      return tenant_group(self, context, settings_.events_kept_us);
    });
}

applier_actor node::spawn_applier(uint32_t g, const shared_actors& shared) {
  const auto& own = *groups_[g];
  const auto& lane = parts_.lanes.of(lane_role::applier, g);
  applier_wiring wiring;
  wiring.state = own.state.get();
  wiring.store = own.store.get();
  wiring.active = {own.status, &own.status->active};
  wiring.tenants = own.tenants;
  wiring.raft = own.raft;
  wiring.checkpointer = shared.checkpointer;
  wiring.drainer = shared.store_writer;
  wiring.checkpoint_bytes = settings_.checkpoint_bytes;
  wiring.room = [this] {
    std::vector<persistence::store::sizes> sizes;
    sizes.reserve(groups_.size());
    for (const auto& each : groups_)
      sizes.push_back(each->store->size());
    const auto space = parts_.disk->space(settings_.directory);
    return space ? room_for(sizes, space->available) : disk_room{};
  };
  wiring.fatal = parts_.fatal;
  wiring.dispatch = lane.dispatch_table;
  return system_.spawn<lane_actor<applier_actor>>(
    lane.number,
    [wiring = std::move(wiring)](auto self) { return applier(self, wiring); });
}

void node::connect_purge() {
  purge_wiring wiring;
  wiring.env = parts_.env;
  wiring.disk = parts_.disk;
  wiring.directory = settings_.directory;
  wiring.disk_high_percent = settings_.disk_high_percent;
  for (const auto& each : groups_)
    wiring.groups.push_back({each->store, each->raft});
  wiring.log = log_writer_;
  wiring.log_stats = log_stats_;
  wiring.archive_directory = settings_.archive.directory;
  wiring.archive = [this] { return archive(); };
  purge_ = std::make_shared<plaintext_purge>(std::move(wiring));
}

std::vector<live_actor> node::core_actors() const {
  auto out = core_actors_;
  if (!links_)
    return out;
  for (auto& [id, link] : links_->all()) {
    live_actor listed;
    listed.kind = "peer-link";
    listed.id = actor_id_builder{listed.kind}.number(id).take();
    listed.name = "node " + std::to_string(id);
    listed.handle = caf::actor_cast<caf::actor>(link);
    out.push_back(std::move(listed));
  }
  return out;
}

bool node::caught_up() const {
  return std::all_of(groups_.begin(), groups_.end(),
                     [](auto& g) { return g->status->caught_up.load(); });
}

void node::set_storage_full(bool full) {
  for (auto& g : groups_)
    g->status->storage_full = full;
  if (storage_full_.exchange(full) != full)
    caf::anon_send(log_writer_, check_space{});
}

// If the disk cannot be measured, the last measurement stands.
void node::measure_space() {
  if (!parts_.link_to)
    return;
  uint64_t unflushed_bytes = 0;
  for (const auto& each : groups_)
    unflushed_bytes += each->store->size().memtable_bytes;
  const auto log_bytes_max = groups_.size() * settings_.checkpoint_bytes +
                             2 * settings_.log.segment_bytes;
  if (const auto space = parts_.disk->space(settings_.directory))
    storable_bytes_ = storable_bytes(*space, unflushed_bytes, log_bytes_max);
}

void node::transfer_leaderships() {
  if (backup_) // its client would delay the shutdown
    caf::anon_send_exit(backup_, caf::exit_reason::user_shutdown);
  for (auto& g : groups_)
    caf::anon_send(g->raft, queen::actors::leadership_transfer{});
}

// Uses Raft's view: the tenant groups learn of a transfer before it completes.
bool node::leads_others() const {
  return links_ && std::any_of(groups_.begin(), groups_.end(), [this](auto& g) {
           return g->status->leader.load() == settings_.self &&
                  g->status->has_peers.load();
         });
}

void node::abandon() {
  if (std::exchange(stopped_, true))
    return;
  if (links_)
    links_->close();
  for (auto& g : groups_)
    caf::anon_send(g->tenants, stop_group{});
  for (auto& loader : std::exchange(disk_readers_, {}))
    core_actors_.insert(core_actors_.begin(), loader);
  if (backup_)
    core_actors_.push_back(unnamed(std::exchange(backup_, {})));
  for (auto& listed : core_actors_)
    caf::anon_send_exit(listed.handle, caf::exit_reason::kill);
  core_actors_.clear();
}

void node::stop() {
  if (std::exchange(stopped_, true))
    return;
  if (links_)
    links_->close();
  for (auto& g : groups_)
    if (g->tenants)
      caf::anon_send(g->tenants, stop_group{});
  for (auto& loader : std::exchange(disk_readers_, {}))
    core_actors_.insert(core_actors_.begin(), loader);
  if (backup_) // it reads the stores

    core_actors_.insert(core_actors_.begin(),
                        unnamed(std::exchange(backup_, {})));
  if (!core_actors_.empty()) {
    // In order, so that no actor sends to one that has already exited.
    caf::scoped_actor self{system_};
    for (auto& listed : core_actors_) {
      self->send_exit(listed.handle, caf::exit_reason::user_shutdown);
      self->wait_for(listed.handle);
    }
    core_actors_.clear();
  }
  for (auto& g : groups_) {
    g->tenants = tenant_group_actor{};
    const auto flushed = g->store ? g->store->flush() : result<void>{};
    if (flushed)
      continue;
    if (flushed.reason().code == errc::storage_full)
      parts_.warn(
        "stopping without a flush, so the next start replays the log: " +
        flushed.reason().detail);
    else
      parts_.fatal(flushed.reason());
  }
  if (archiver_)
    archiver_->finish();
}

} // namespace queen::actors
