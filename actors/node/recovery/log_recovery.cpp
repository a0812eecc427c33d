#include "actors/node/recovery/log_recovery.hpp"

#include "actors/domain/meta_rows.hpp"
#include "actors/node/directory_layout.hpp"
#include "actors/node/group_replay.hpp"
#include "actors/node/recovery/forced_recovery.hpp"
#include "config/ensure.hpp"
#include "persistence/log/segment.hpp"

#include <algorithm>
#include <optional>

#include <fmt/format.h>

namespace queen::actors {

namespace {

bool is_empty(const raft::restored& core) {
  return core.snapshot_index == 0 && core.entries.empty();
}

class log_recovery {
public:
  log_recovery(const node_settings& settings, const node_parts& parts,
               persistence::directory_format& format,
               std::vector<opened_store> stores)
    : settings_(settings), parts_(parts), format_(format),
      stores_(std::move(stores)) {}

  result<recovered_log> run();

private:
  result<void> replay();
  result<void> update_log();
  result<void> check_cut(const std::string& cut) const;
  result<bool> has_released_segments() const;
  result<raft::restored> restore_group(uint32_t g, bool released);
  bool had_entries(uint32_t g, const raft::restored& core) const;
  result<void> choose_members(uint32_t g, raft::restored& core) const;
  result<void> adopt_peers(uint32_t g, raft::restored& core) const;
  result<void> check_sole_member(const raft::restored& core) const;
  result<void> check_can_reach_voters(const raft::restored& core) const;
  error member_started_alone() const;
  result<void> check_has_every_group() const;

  const node_settings& settings_;
  const node_parts& parts_;
  persistence::directory_format& format_;
  const std::vector<opened_store> stores_;
  std::vector<group_replay> replays_;
  std::vector<bool> has_entries_; // by group, in the log on disk
  std::vector<std::optional<raft::index_t>> log_ends_; // by group
  std::vector<persistence::log_append> records_;       // for `update_log`
  recovered_log out_;
};

result<recovered_log> log_recovery::run() {
  TRY(replay());
  const bool released = TRY(has_released_segments());
  if (format_.groups() == 0)
    TRY(format_.create(settings_.groups));
  if (!settings_.set_aside_cluster.empty())
    TRY(format_.name_cluster(settings_.set_aside_cluster));
  for (uint32_t g = 0; g < stores_.size(); ++g) {
    auto core = TRY(restore_group(g, released));
    TRY(choose_members(g, core));
    out_.groups.push_back(std::move(core));
  }
  TRY(restore_due_gaps(format_, stores_, out_.groups));
  if (settings_.recover_members) {
    ENSURE(settings_.members.contains(settings_.self));
    TRY(check_has_every_group());
    TRY(record_known_identity(format_, stores_[0].store, out_.groups[0]));
    TRY(
      force_recovery(settings_.members, parts_, format_, stores_, out_.groups));
  } else {
    TRY(end_forced_recovery(format_));
  }
  TRY(update_log());
  TRY(adopt_recovered_identity(format_, stores_, out_.groups));
  return std::move(out_);
}

// The first append removes the evidence of a cut. It must therefore follow the
// record of a forced recovery that accepts the loss.
result<void> log_recovery::update_log() {
  if (!records_.empty())
    TRY(out_.log->append(records_));
  for (uint32_t g = 0; g < stores_.size(); ++g)
    TRY(out_.log->release(g, stores_[g].state.applied_index()));
  return {};
}

/// Opens the log and sorts its records by Raft group.
result<void> log_recovery::replay() {
  auto options = settings_.log;
  options.must_exist = format_.groups() != 0;
  for (const auto& opened : stores_) {
    replays_.emplace_back(opened.state.applied_index(),
                          opened.state.applied_term(),
                          settings_.retain_bytes / stores_.size());
    // Without the log, the writes since the last checkpoint would be missing.
    options.must_exist |= opened.state.applied_index() != 0;
  }
  has_entries_.resize(stores_.size());
  log_ends_.resize(stores_.size());
  auto add = [&](persistence::log_append record) -> result<void> {
    const auto g = record.group;
    if (g >= replays_.size())
      return error{errc::damaged, "the log has a record of group " +
                                    std::to_string(g) +
                                    ", which this node does not have"};
    if (record.kind == persistence::record_kind::entry)
      has_entries_[g] = true;
    if (record.kind != persistence::record_kind::hard_state)
      log_ends_[g] = record.index;
    auto added = replays_[g].add(std::move(record));
    if (added)
      return added;
    auto failure = added.reason();
    failure.detail += " (" + store_directory(settings_.directory, g) + ")";
    return failure;
  };
  // Keep the segments that one checkpoint frees for reuse: zero-filling a new
  // segment costs as much as filling it with records.
  options.spares_max = settings_.checkpoint_bytes / options.segment_bytes + 1;
  options.disk_high_percent = settings_.disk_high_percent;
  out_.log = TRY(persistence::log::open(
    *parts_.disk, log_directory(settings_.directory), options, add));
  if (auto cut = out_.log->cut_tail()) {
    // A leftover setting is no consent to a new loss.
    if (!settings_.recover_members || is_recovered_alone(format_))
      TRY(check_cut(*cut));
    for (uint32_t g = 0; g < replays_.size(); ++g)
      records_.push_back(replays_[g].mark_tail_lost(g));
    parts_.notice("the end of the log is torn or corrupt and was cut: " + *cut);
  }
  return {};
}

// The only voter applies only synced entries. If its log ends before a store,
// more than an interrupted write is missing, and no peer will supply it.
result<void> log_recovery::check_cut(const std::string& cut) const {
  const bool released = TRY(has_released_segments());
  for (uint32_t g = 0; g < stores_.size(); ++g) {
    const auto applied = stores_[g].state.applied_index();
    // All records of an idle group may have been released.
    const auto end = log_ends_[g].value_or(released ? applied : 0);
    if (end >= applied)
      continue;
    auto members = settings_.members;
    if (const auto stored = TRY(stores_[g].state.members()))
      members = TRY(raft::decode_members(*stored));
    if (raft::voters_of(members) == std::set{settings_.self})
      return error{
        errc::recovery_needed,
        fmt::format(
          "{}: the log is unreadable after index {} of group {}, although the "
          "store has applied index {}, so later acknowledged writes may be "
          "lost. Restore the archive or a backup (docs/restore.md), or accept "
          "the loss: start this node {}once with QUEEN_RAFT_RECOVER=true",
          cut, end, g, applied,
          settings_.recover_members
            ? "once without the leftover setting (it exits again), and then "
            : "")};
  }
  return {};
}

result<bool> log_recovery::has_released_segments() const {
  const auto names = TRY(parts_.disk->list(log_directory(settings_.directory)));
  return std::none_of(names.begin(), names.end(), [](const auto& name) {
    return persistence::segment_sequence(name) == 1;
  });
}

result<raft::restored> log_recovery::restore_group(uint32_t g, bool released) {
  auto& [store, state] = stores_[g];
  if (auto cut = TRY(store.confirm_recovery(has_entries_[g] || !released)))
    parts_.notice(*cut);
  if (replays_[g].begins_anew()) {
    persistence::log_append restart;
    restart.kind = persistence::record_kind::snapshot;
    restart.group = g;
    restart.term = state.applied_term();
    restart.index = state.applied_index();
    records_.push_back(restart);
  }
  auto core = replays_[g].take();
  core.nothing = core.state == raft::hard_state{} && is_empty(core);
  // The log releases entries once the stores hold them. If it has released
  // some, and has none for a group whose store is empty, that store was lost,
  // or this member has yet to receive the group's first entry.
  if (released && !core.nothing && is_empty(core)) {
    if (had_entries(g, core))
      return error{
        errc::damaged,
        store_directory(settings_.directory, g) +
          ": the store is empty, and the log no longer contains its entries"};
    core.nothing = true;
  }
  if (g < settings_.set_aside.size())
    core.set_aside = settings_.set_aside[g].end;
  return core;
}

bool log_recovery::had_entries(uint32_t g, const raft::restored& core) const {
  if (core.origin != raft::log_origin::unknown)
    return core.origin != raft::log_origin::rejoining;
  // The cluster id comes from an entry of group 0.
  return settings_.members.size() == 1 || (g == 0 && format_.named());
}

result<void> log_recovery::choose_members(uint32_t g,
                                          raft::restored& core) const {
  core.members = settings_.members;
  if (settings_.recover_members) {
    auto stored = TRY(stores_[g].state.members());
    TRY(check_not_left_over(settings_.members, format_, g, core,
                            std::move(stored)));
    return core.set_aside ? check_sole_member(core) : result<void>{};
  }
  if (const auto stored = TRY(stores_[g].state.members())) {
    core.members = TRY(raft::decode_members(*stored));
    return check_can_reach_voters(core);
  }
  if (core.set_aside && parts_.link_to) {
    // The settings of a member that joined may list only itself.
    if (const auto& recorded = settings_.set_aside[g].members;
        !recorded.empty() || core.members.size() == 1)
      core.members = recorded;
  }
  const bool logged =
    std::any_of(core.entries.begin(), core.entries.end(), [](const auto& e) {
      return e.kind == raft::entry_kind::members;
    });
  if (logged)
    return check_can_reach_voters(core);
  if (core.members.empty() && !core.set_aside)
    return adopt_peers(g, core);
  return check_sole_member(core);
}

// A single node and versions before 0.11.0 do not store the founding members,
// and a restore erases them. If such nodes waited to be added, none would add
// them.
result<void> log_recovery::adopt_peers(uint32_t g, raft::restored& core) const {
  const bool was_member = core.origin == raft::log_origin::shared;
  const bool was_restored =
    core.origin != raft::log_origin::rejoining &&
    stores_[g].store.get(domain::key::meta(versions_from_row));
  const bool was_single = core.origin == raft::log_origin::alone;
  if (!was_member && !was_restored && !was_single)
    return {};
  if (settings_.addresses.size() > 1)
    core.members = settings_.addresses;
  else if (was_single && !was_restored)
    // The data may predate the growth of this node's cluster, or belong to none
    // of its members. Leading would start a second cluster.
    parts_.warn(fmt::format(
      "group {}: QUEEN_RAFT_JOIN=true: this node has the data of a single "
      "node, and serves nothing until a cluster adds it. To serve that data, "
      "remove the setting until you have added another node. To join another "
      "cluster, empty {}",
      g, settings_.directory));
  else if (!was_member)
    return error{errc::bad_setting,
                 "QUEEN_RAFT_JOIN=true: " + settings_.directory +
                   " was restored, so no other node can add this one. Remove "
                   "the setting until you have added another node, or list all "
                   "voters in QUEEN_RAFT_PEERS"};
  return {};
}

// With other members, a node gets what it lacks from the survivor among them.
result<void> log_recovery::check_has_every_group() const {
  const bool sole = settings_.members.size() == 1;
  for (uint32_t g = 0; g < stores_.size(); ++g) {
    const auto& core = out_.groups[g];
    const auto store = store_directory(settings_.directory, g);
    if (sole && is_empty(core))
      return error{
        errc::recovery_needed,
        store +
          ": the store is empty, because this node never received that Raft "
          "group, so QUEEN_RAFT_RECOVER has nothing to continue from. "
          "Recover another node, or restore the archive or a backup "
          "(docs/restore.md)"};
    if (is_empty(core) || core.origin != raft::log_origin::rejoining)
      continue;
    const auto partial =
      fmt::format("{}: this node never finished copying that Raft group, and "
                  "lacks all writes after index {}. ",
                  store, core.snapshot_index + core.entries.size());
    if (sole)
      return error{errc::recovery_needed,
                   partial + "Recover another node, or restore the archive or "
                             "a backup (docs/backups.md)"};
    parts_.warn(partial + "QUEEN_RAFT_RECOVER continues from there, unless "
                          "another member has a newer log");
  }
  return {};
}

// A sole member elects itself at once, with whatever data it has.
result<void> log_recovery::check_sole_member(const raft::restored& core) const {
  if (core.members.size() != 1)
    return {};
  const bool rejoining = core.origin == raft::log_origin::rejoining;
  if (core.set_aside && (rejoining || is_empty(core)))
    return error{errc::recovery_needed,
                 settings_.directory +
                   ": the corrupt data of this node was moved into a corrupt-* "
                   "folder, and it has no peers to copy from. List the other "
                   "members in QUEEN_RAFT_PEERS, or restore a backup "
                   "(docs/backups.md)"};
  const bool was_member =
    core.origin == raft::log_origin::shared || (rejoining && !is_empty(core));
  if (was_member && !settings_.recover_members)
    return member_started_alone();
  return {};
}

// Without QUEEN_RAFT_PEERS a node has no Raft port, and would wait forever.
result<void>
log_recovery::check_can_reach_voters(const raft::restored& core) const {
  if (parts_.link_to)
    return {};
  auto members = core.members;
  for (const auto& entry : core.entries)
    if (entry.kind == raft::entry_kind::members)
      members = TRY(raft::decode_members(*entry.payload));
  if (raft::voters_of(members).size() > 1)
    return member_started_alone();
  return {};
}

error log_recovery::member_started_alone() const {
  return error{errc::recovery_needed,
               settings_.directory +
                 " belongs to a cluster of several nodes, which may have "
                 "writes that this one lacks. List all members in "
                 "QUEEN_RAFT_PEERS. If they are lost, start this node once "
                 "with QUEEN_RAFT_RECOVER=true (docs/backups.md)"};
}

} // namespace

result<recovered_log> recover_log(const node_settings& settings,
                                  const node_parts& parts,
                                  persistence::directory_format& format,
                                  std::vector<opened_store> stores) {
  auto recovered =
    log_recovery{settings, parts, format, std::move(stores)}.run();
  // Such a refusal can ask for QUEEN_RAFT_RECOVER, which must then not be taken
  // for a leftover. Survivors that still await their first leader must keep
  // the identity that they have derived.
  if (!settings.recover_members && !recovered &&
      recovered.reason().code == errc::recovery_needed &&
      format.joining().groups.size() != format.groups())
    TRY(end_forced_recovery(format));
  return recovered;
}

} // namespace queen::actors
