#include "actors/node/node.hpp"

#include "actors/group/io_actor.hpp"
#include "actors/group/lane_actor.hpp"
#include "actors/group/look.hpp"
#include "actors/node/group_replay.hpp"
#include "actors/partition/partition_state.hpp"
#include "actors/snapshot/copy_names.hpp"
#include "actors/snapshot/same_cluster.hpp"
#include "actors/tenant_group/survey.hpp"
#include "config/version.hpp"
#include "persistence/segment.hpp"

#include <caf/scoped_actor.hpp>
#include <caf/send.hpp>
#include <caf/typed_event_based_actor.hpp>

#include <algorithm>
#include <charconv>

namespace queen::actors {

namespace {

struct watch {
  caf::strong_actor_ptr who;
};

} // namespace

} // namespace queen::actors

CAF_ALLOW_UNSAFE_MESSAGE_TYPE(queen::actors::watch)

namespace queen::actors {

namespace {

constexpr const char* log_directory = "/log";
constexpr const char* room_file = "FORMAT.room";
constexpr size_t room_at_boot = 1 << 20;
// Ids of dedup windows get this part of the memory for the newest messages.
constexpr size_t ids_part = 2;
// An election timeout is so many ticks of raft (raft::options).
constexpr int64_t election_ticks = 10;

// Supervises what nothing can replace: when one of these ends on its own, the
// process must, too.
using supervisor_actor = caf::typed_actor<caf::reacts_to<watch>>;

supervisor_actor::behavior_type
supervise(supervisor_actor::pointer self,
          std::function<void(const error&)> fatal) {
  self->set_down_handler(
    [self, fatal = std::move(fatal)](const caf::down_msg& m) {
      if (m.reason != caf::exit_reason::normal &&
          m.reason != caf::exit_reason::user_shutdown)
        fatal({errc::internal, "an actor that holds the node up has failed: " +
                                 text_of(m.reason, self->system())});
    });
  answer_looks(self, &stateless);
  return {[self](const watch& w) {
    self->monitor(caf::actor_cast<caf::actor_addr>(w.who));
  }};
}

} // namespace

/// One that nobody lists any more.
static live_actor unnamed(caf::actor who) {
  live_actor out;
  out.who = std::move(who);
  return out;
}

/// What the log has of a group.
struct node::recovered {
  raft::restored core;
};

node::node(caf::actor_system& system, node_settings settings, node_parts parts)
  : system_(system), settings_(std::move(settings)), parts_(std::move(parts)),
    format_(*parts_.disk, settings_.directory),
    formats_(std::make_shared<format_agreement>(
      settings_.self,
      announcement{newest_level, settings_.format_hold, {}, version})),
    strangers_(settings_.reached.empty() ? settings_.members
                                         : settings_.reached) {}

node::~node() {
  stop();
}

result<std::unique_ptr<node>> node::boot(caf::actor_system& system,
                                         node_settings settings,
                                         node_parts parts) {
  std::unique_ptr<node> made{
    new node(system, std::move(settings), std::move(parts))};
  auto& directory = made->settings_.directory;
  auto& disk = *made->parts_.disk;
  if (auto done = disk.make_directory(directory); !done)
    return done.reason();
  auto lock = disk.lock(directory);
  if (!lock)
    return lock.reason();
  made->lock_ = std::move(*lock);
  if (auto done = made->check_format(); !done)
    return done.reason();
  if (auto done = made->drop_copies(); !done)
    return done.reason();
  if (auto done = made->check_room(); !done)
    return done.reason();
  if (auto done =
        persistence::catch_read_failure([&] { return made->open_stores(); });
      !done)
    return done.reason();
  auto recovered =
    persistence::catch_read_failure([&] { return made->recover_log(); });
  if (!recovered)
    return recovered.reason();
  for (auto& group : made->groups_)
    group->store->on_read_failure(made->parts_.store_failed
                                    ? made->parts_.store_failed
                                    : made->parts_.fatal);
  made->learn_cluster();
  if (auto done = made->spawn(std::move(*recovered)); !done)
    return done.reason();
  return made;
}

result<void> node::check_format() {
  auto there = format_.load();
  if (!there)
    return there.reason();
  if (!*there)
    return {}; // a fresh directory: written when there is a log
  if (format_.groups() == 0)
    return error{errc::damaged, settings_.directory +
                                  " holds what a restore left that did not "
                                  "finish: empty it and restore again"};
  settings_.log.must_exist = true;
  if (auto cluster = domain::parse_uuid(format_.cluster()))
    formats_->name_cluster(*cluster);
  auto groups = format_.groups();
  if (groups != settings_.groups)
    return error{errc::bad_setting,
                 "QUEEN_RAFT_GROUPS is " + std::to_string(settings_.groups) +
                   ", but the data directory " + settings_.directory +
                   " was created with " + std::to_string(groups) +
                   "; the number is fixed when a directory is created"};
  return {};
}

// Copies of stores that were on their way when the node ended, and nothing
// else: the directory may have been somebody else's before.
result<void> node::drop_copies() {
  const auto inside = settings_.directory + copies_directory;
  const auto copies = inside.substr(0, inside.size() - 1);
  if (auto made = parts_.disk->make_directory(copies); !made)
    return made;
  auto names = parts_.disk->list(copies);
  if (!names)
    return names.reason();
  for (auto& name : *names)
    if (is_copy(name))
      if (auto gone = parts_.disk->remove_directory(inside + name); !gone)
        return gone;
  return {};
}

// RocksDB aborts, and does not say why, when a disk has no room for what it
// writes at its start.
result<void> node::check_room() {
  auto path = settings_.directory + "/" + room_file;
  auto probe = parts_.disk->create(path);
  if (!probe)
    return probe.reason();
  auto written = (*probe)->write_at(0, std::string(room_at_boot, '\0'));
  auto removed = parts_.disk->remove(path);
  return written ? removed : written;
}

result<void> node::open_stores() {
  for (uint32_t g = 0; g < settings_.groups; ++g) {
    auto made = std::make_unique<group>();
    auto opened = parts_.open_store(store_of(g));
    if (!opened)
      return opened.reason();
    made->store = std::move(*opened);
    if (settings_.verify_stores)
      if (auto good = made->store->verify(); !good)
        return good;
    made->state = std::make_unique<applier_state>(*made->store);
    if (auto loaded = made->state->load(); !loaded)
      return loaded;
    made->status->level = made->state->level();
    made->status->clock.attach(peer_clocks_, g, settings_.reset_clock);
    groups_.push_back(std::move(made));
  }
  return {};
}

std::string node::store_of(uint32_t g) const {
  return settings_.directory + "/group-" + std::to_string(g);
}

// The log lets go of entries that the stores hold. One that has done so and has
// none for a group whose store is empty has lost that store.
result<void> node::check_store(uint32_t g, const raft::restored& core) {
  if (core.nothing || core.snapshot_index != 0 || !core.entries.empty())
    return {};
  auto names = parts_.disk->list(settings_.directory + log_directory);
  if (!names)
    return names.reason();
  auto first = UINT64_MAX;
  for (auto& name : *names)
    first =
      std::min(first, persistence::segment_sequence(name).value_or(UINT64_MAX));
  if (first == 1)
    return {};
  return error{errc::damaged, store_of(g) +
                                ": the store is empty, and the log no longer "
                                "has what was in it"};
}

result<std::vector<node::recovered>> node::recover_log() {
  std::vector<group_replay> found;
  for (auto& g : groups_)
    found.emplace_back(g->state->applied_index(), g->state->applied_term(),
                       settings_.retain_bytes);
  auto replay = [&](persistence::log_append record) -> result<void> {
    if (record.group >= found.size())
      return error{errc::damaged, "the log has a record of group " +
                                    std::to_string(record.group) +
                                    ", which this node does not have"};
    const auto g = record.group;
    auto taken = found[g].add(std::move(record));
    if (taken)
      return taken;
    auto why = taken.reason();
    why.detail += " (" + store_of(g) + ")";
    return why;
  };
  // What one checkpoint frees is used again until the next: writing a segment
  // full of zeros costs as much as writing it full of records.
  settings_.log.spares_max =
    settings_.checkpoint_bytes / settings_.log.segment_bytes + 1;
  auto opened = persistence::log::open(
    *parts_.disk, settings_.directory + log_directory, settings_.log, replay);
  if (!opened)
    return opened.reason();
  log_ = std::move(*opened);
  if (auto cut = log_->cut_tail()) {
    std::vector<persistence::log_append> marks;
    for (uint32_t g = 0; g < found.size(); ++g)
      marks.push_back(found[g].mark_tail_lost(g));
    if (auto marked = log_->append(marks); !marked)
      return marked.reason();
    parts_.notice("the end of the log is torn or corrupt and was cut: " + *cut);
  }
  if (!settings_.log.must_exist)
    if (auto done = format_.create(settings_.groups); !done)
      return done.reason();
  std::vector<recovered> out(groups_.size());
  for (uint32_t g = 0; g < groups_.size(); ++g) {
    auto& state = *groups_[g]->state;
    if (found[g].begins_anew()) {
      persistence::log_append anew;
      anew.kind = persistence::record_kind::snapshot;
      anew.group = g;
      anew.term = state.applied_term();
      anew.index = state.applied_index();
      if (auto told = log_->append({&anew, 1}); !told)
        return told.reason();
    }
    if (auto done = log_->release(g, state.applied_index()); !done)
      return done.reason();
    auto& core = out[g].core = found[g].take();
    core.nothing = core.state == raft::hard_state{} && core.entries.empty() &&
                   core.snapshot_index == 0;
    if (auto there = check_store(g, core); !there) {
      // In a cluster it may also be that nothing of the group has reached this
      // node yet. In both cases it takes no part until it has what the others
      // have.
      bool alone = settings_.members.size() == 1;
      if (alone || there.reason().code != errc::damaged)
        return there.reason();
      core.nothing = true;
    }
    core.members = settings_.members;
    if (settings_.recover_members) {
      for (auto& e : out[g].core.entries)
        if (e.kind == raft::entry_kind::members)
          e.kind = raft::entry_kind::noop;
      continue;
    }
    auto members = state.members();
    if (!members)
      return members.reason();
    if (*members) {
      auto known = raft::decode_members(**members);
      if (!known)
        return known.reason();
      out[g].core.members = std::move(*known);
    }
  }
  return out;
}

result<void> node::spawn(std::vector<recovered> recovered) {
  auto supervisor = system_.spawn(supervise, parts_.fatal);
  auto list = [&](const auto& who, std::string_view kind,
                  std::optional<uint32_t> group) {
    live_actor one;
    one.id = (group ? actor_id_text{kind, *group} : actor_id_text{kind}).take();
    one.kind = kind;
    one.group = group;
    one.name = kind;
    one.who = caf::actor_cast<caf::actor>(who);
    core_actors_.push_back(std::move(one));
  };
  auto keep = [&](const auto& who, std::string_view kind,
                  std::optional<uint32_t> group = std::nullopt) {
    auto ref = caf::actor_cast<caf::strong_actor_ptr>(who);
    caf::anon_send(supervisor, watch{ref});
    list(who, kind, group);
  };
  // Actors that are long with the disk get a thread; in the simulator nothing
  // is.
  auto blocking = [&](auto behavior, auto... given) {
    return parts_.env->threads()
             ? system_.spawn<caf::detached>(behavior, std::move(given)...)
             : system_.spawn(behavior, std::move(given)...);
  };
  if (parts_.link_to)
    links_ = std::make_shared<peer_links>(settings_.self, parts_.link_to);
  log_stats_->clock = [env = parts_.env] { return env->steady_us(); };
  // A sync is short, and much waits for it: see net/worker_pool.
  auto writer = system_.spawn<io_actor<log_writer_actor>>([this](auto self) {
    return log_writer(self, log_.get(), log_stats_, parts_.fatal, &format_);
  });
  auto checkpoints = blocking(store_keeper, parts_.fatal);
  auto settler = blocking(store_keeper, parts_.fatal);
  if (links_) {
    snapshots_wiring copies;
    copies.env = parts_.env;
    copies.disk = parts_.disk;
    copies.directory = settings_.directory + copies_directory;
    copies.directory.pop_back();
    copies.format = &format_;
    copies.formats = formats_;
    copies.open_store = parts_.open_store;
    copies.pace = settings_.snapshots;
    copies.disk_full_percent = settings_.disk_high_percent;
    copies.notice = parts_.notice;
    copies.fatal = parts_.fatal;
    snapshots_ = blocking(snapshots, std::move(copies));
  }
  auto tails = std::make_shared<tail_budget>();
  tails->ids.bytes_max = settings_.tail_bytes / ids_part;
  tails->bytes_max = settings_.tail_bytes - tails->ids.bytes_max;
  // Under the name that each boot clears.
  tails->ids.scratch = std::make_shared<persistence::scratch_file>(
    *parts_.disk, settings_.directory + "/" + room_file);
  start_snapshots everybody;
  for (uint32_t g = 0; g < groups_.size(); ++g) {
    auto& group = *groups_[g];
    raft::options options;
    options.self = settings_.self;
    options.may_found = !settings_.repairing;
    options.election_ticks = election_ticks;
    options.retain_bytes_max = settings_.retain_bytes;
    options.retain_ticks = settings_.retain_ticks;
    options.seed = parts_.env->random();
    raft_wiring consensus;
    consensus.group = g;
    consensus.self = settings_.self;
    consensus.core =
      std::make_shared<raft::core>(options, std::move(recovered[g].core));
    consensus.log = writer;
    consensus.status = group.status;
    consensus.pulse = group.pulse;
    consensus.env = parts_.env;
    consensus.links = links_;
    consensus.formats = formats_;
    consensus.log_members = settings_.recover_members;
    consensus.tick_us = settings_.election_us / election_ticks;
    consensus.reached =
      settings_.reached.empty() ? settings_.members : settings_.reached;
    consensus.notice = parts_.notice;
    consensus.fatal = parts_.fatal;
    group.raft = system_.spawn<lane_actor<raft_actor>>(
      parts_.lanes.of(lane_role::raft, g).number,
      [consensus = std::move(consensus)](auto self) {
        return raft_group(self, consensus);
      });
    auto context = std::make_shared<group_context>();
    context->group = g;
    context->env = parts_.env;
    context->store = group.store;
    context->limits = settings_.limits;
    context->tails = tails;
    context->raft = group.raft;
    context->status = group.status;
    context->self = settings_.self;
    context->links = links_;
    context->formats = formats_;
    context->lanes = parts_.lanes;
    group.tenants = system_.spawn<lane_actor<tenant_group_actor>>(
      parts_.lanes.of(lane_role::tenant_group, g).number,
      [this, context](auto self) {
        return tenant_group(self, context, parts_.notice,
                            settings_.events_kept_us);
      });
    applier_wiring wiring;
    wiring.state = group.state.get();
    wiring.store = group.store.get();
    wiring.tenants = group.tenants;
    wiring.raft = group.raft;
    wiring.checkpointer = checkpoints;
    wiring.settler = settler;
    wiring.checkpoint_bytes = settings_.checkpoint_bytes;
    wiring.fatal = parts_.fatal;
    auto& applies = parts_.lanes.of(lane_role::applier, g);
    wiring.calls = applies.calls;
    auto apply = system_.spawn<lane_actor<applier_actor>>(
      applies.number, [wiring = std::move(wiring)](auto self) {
        return applier(self, wiring);
      });
    caf::anon_send(group.raft, start_raft{apply, group.tenants, snapshots_});
    everybody.groups.push_back({group.store.get(), group.raft});
    keep(group.tenants, "tenant-group", g);
    keep(group.raft, "raft", g);
    keep(apply, "applier", g);
  }
  if (snapshots_) {
    caf::anon_send(snapshots_, std::move(everybody));
    keep(snapshots_, "snapshots");
  }
  keep(checkpoints, "checkpointer");
  keep(settler, "store-writer");
  keep(writer, "log-writer");
  list(supervisor, "supervisor", std::nullopt);
  return {};
}

std::vector<live_actor> node::core_actors() const {
  auto out = core_actors_;
  if (!links_)
    return out;
  for (auto& [id, link] : links_->all()) {
    live_actor one;
    one.kind = "peer-link";
    one.id = actor_id_text{one.kind}.number(id).take();
    one.name = "node " + std::to_string(id);
    one.who = caf::actor_cast<caf::actor>(link);
    out.push_back(std::move(one));
  }
  return out;
}

void node::set_storage_full(bool full) {
  for (auto& g : groups_)
    g->status->storage_full = full;
}

void node::step_aside() {
  if (backup_) // its client would keep the node from ending
    caf::anon_send_exit(backup_, caf::exit_reason::user_shutdown);
  for (auto& g : groups_)
    caf::anon_send(g->raft, queen::actors::step_aside{});
}

// As raft sees it: the tenants' actors know of a hand-over before it is done.
bool node::leads_others() const {
  return links_ && std::any_of(groups_.begin(), groups_.end(), [this](auto& g) {
           return g->status->leader.load() == settings_.self &&
                  g->status->others.load();
         });
}

void node::abandon() {
  if (std::exchange(stopped_, true))
    return;
  if (links_)
    links_->close();
  for (auto& g : groups_)
    caf::anon_send(g->tenants, stop_group{});
  if (backup_)
    core_actors_.push_back(unnamed(std::exchange(backup_, {})));
  for (auto& who : core_actors_)
    caf::anon_send_exit(who.who, caf::exit_reason::kill);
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
  if (backup_) // it reads the stores
    core_actors_.insert(core_actors_.begin(),
                        unnamed(std::exchange(backup_, {})));
  if (!core_actors_.empty()) {
    // In their order, so that whoever is still told something exists.
    caf::scoped_actor self{system_};
    for (auto& who : core_actors_) {
      self->send_exit(who.who, caf::exit_reason::user_shutdown);
      self->wait_for(who.who);
    }
    core_actors_.clear();
  }
  for (auto& g : groups_) {
    g->tenants = tenant_group_actor{};
    if (g->store)
      if (auto flushed = g->store->flush(); !flushed)
        parts_.fatal(flushed.reason());
  }
}

} // namespace queen::actors
