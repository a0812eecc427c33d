#include "actors/node/recovery/forced_recovery.hpp"

#include "actors/domain/due_gap.hpp"
#include "actors/replication/raft/entry_levels.hpp"
#include "config/ensure.hpp"
#include "raft/recovery_source.hpp"

#include <algorithm>
#include <limits>
#include <sstream>

#include <fmt/format.h>

namespace queen::actors {

namespace {

// While the setting is on, the mark lists the forced members instead.
constexpr const char* ended_mark = "earlier";

std::string mark_of(const raft::members& members) {
  std::string out = "with";
  for (const auto& [id, member] : members)
    out += fmt::format(" {}", id);
  return out;
}

// The mark continues with the term of each group's last entry, as in
// "with 1 3 terms 7 5". Entries of later terms came from a leader of the
// recovered cluster, which sends former memberships as no-ops. An index would
// not tell them apart: a newer log can replace this one's tail.
constexpr std::string_view terms_prefix = " terms";

bool has_entries(const raft::restored& core) {
  return core.snapshot_index != 0 || !core.entries.empty();
}

raft::term_t last_term_of(const raft::restored& core) {
  return core.entries.empty() ? core.snapshot_term : core.entries.back().term;
}

std::string last_terms_of(const std::vector<raft::restored>& groups) {
  std::string out{terms_prefix};
  for (const auto& core : groups)
    out += fmt::format(" {}", last_term_of(core));
  return out;
}

struct recorded_recovery {
  std::string members;             // as `mark_of` writes them
  std::vector<raft::term_t> terms; // by group; 0.10.0 recorded none

  bool is_sole() const {
    return std::count(members.begin(), members.end(), ' ') == 1;
  }
  raft::term_t last_term_or(uint32_t group, raft::term_t unrecorded) const {
    return group < terms.size() ? terms[group] : unrecorded;
  }
};

recorded_recovery parse_mark(const std::string& mark) {
  const auto split = mark.find(terms_prefix);
  recorded_recovery out{mark.substr(0, split), {}};
  if (split == std::string::npos)
    return out;
  std::istringstream terms{mark.substr(split + terms_prefix.size())};
  for (raft::term_t term = 0; terms >> term;)
    out.terms.push_back(term);
  return out;
}

/// Whether the group has worked with other voters since the recorded recovery.
bool has_rejoined(const persistence::directory_format& format, uint32_t group,
                  const raft::restored& core) {
  return core.origin == raft::log_origin::shared &&
         !format.joining().groups.contains(group);
}

/// The newest encoded membership, unless it was logged in or before `term`.
std::optional<std::string> members_after(raft::term_t term,
                                         const raft::restored& core,
                                         std::optional<std::string> stored) {
  if (term != 0 && core.snapshot_term <= term)
    stored.reset(); // the log has all later entries
  for (const auto& entry : core.entries)
    if (entry.kind == raft::entry_kind::members && entry.term > term)
      stored = *entry.payload;
  return stored;
}

constexpr auto every_term = std::numeric_limits<raft::term_t>::max();

/// Only in memory, so that a recovery can be withdrawn.
void replace_memberships_with_noops(raft::restored& core,
                                    raft::term_t last_term) {
  for (auto& entry : core.entries)
    if (entry.kind == raft::entry_kind::members && entry.term <= last_term)
      entry.kind = raft::entry_kind::noop;
}

/// Several survivors must arrive at the same identity without a leader.
domain::uuid derived_identity(const std::string& previous,
                              const std::string& mark) {
  const auto part = [&](int number) {
    return domain::id_hash(fmt::format("{} {} {}", number, previous, mark));
  };
  return domain::make_uuid_v7(static_cast<int64_t>(part(0) >> 17), part(1),
                              part(2));
}

/// Nil if no entry names the cluster.
result<domain::uuid> first_logged_identity(const raft::restored& core) {
  for (const auto& entry : core.entries) {
    if (level_of(entry) == first_level)
      continue;
    const auto decoded = TRY(domain::decode_entry(entry.payload));
    for (const auto& effect : decoded.effects)
      if (const auto* naming = std::get_if<domain::name_cluster>(&effect))
        return naming->id;
  }
  return domain::uuid{};
}

result<void> record_due_gap(const domain::uuid& cluster,
                            persistence::store& store,
                            const raft::restored& core) {
  const domain::due_gap due{cluster, last_term_of(core)};
  auto batch = store.new_batch();
  batch->put(due.key(), domain::encode_number(due.last_term));
  TRY(store.write(*batch));
  return store.flush_unlogged();
}

/// For each log that has been made authoritative.
result<void> record_due_gaps(const domain::uuid& cluster,
                             const std::vector<opened_store>& stores,
                             const std::vector<raft::restored>& groups) {
  for (uint32_t group = 0; group < groups.size(); ++group)
    if (const auto& core = groups[group];
        core.origin == raft::log_origin::alone && has_entries(core))
      TRY(record_due_gap(cluster, stores[group].store, core));
  return {};
}

/// The first entry is a no-op. Without it, a new member gets a snapshot.
result<void> drop_first_entry(applier_state& state, raft::restored& core) {
  const auto first = core.entries.front();
  ENSURE(first.index == 1 && first.kind == raft::entry_kind::noop);
  state.skip(first.index, first.term);
  TRY(state.commit());
  core.entries.erase(core.entries.begin());
  core.snapshot_index = first.index;
  core.snapshot_term = first.term;
  core.applied = state.applied_index();
  return {};
}

result<void> adopt_in_group(const persistence::directory_format& format,
                            const domain::uuid& identity, uint32_t group,
                            const opened_store& opened, raft::restored& core) {
  auto& [store, state] = opened;
  const bool is_recovered = format.named() && !format.recovery_mark().empty();
  auto batch = store.new_batch();
  // A new member that replayed the log from its start would apply the entry
  // that named the previous identity, and would not learn of a due gap. After a
  // crash, it would also take its store for a rebuilt one.
  bool needs_snapshots = is_recovered;
  if (is_recovered && group == 0 && TRY(cluster_of(store)) != identity)
    batch->put(domain::key::meta(cluster_row),
               std::string{identity.bytes.begin(), identity.bytes.end()});
  for (const auto& due : domain::due_gaps(store)) {
    // The node may still return to the former cluster.
    if (due.cluster == identity ||
        to_string(due.cluster) == format.joining().former_cluster)
      needs_snapshots = true;
    else
      batch->erase(due.key());
  }
  const bool writes = !batch->empty();
  if (writes)
    TRY(store.write(*batch));
  const bool drops = needs_snapshots && core.snapshot_index == 0;
  if (drops)
    TRY(drop_first_entry(state, core));
  return writes || drops ? store.flush_unlogged() : result<void>{};
}

} // namespace

// A gap in the log proves nothing, because a sole member that repeats its
// recovery keeps the identity and owes another one.
result<void> restore_due_gaps(const persistence::directory_format& format,
                              const std::vector<opened_store>& stores,
                              const std::vector<raft::restored>& groups) {
  if (format.recovery_mark().empty())
    return {};
  for (uint32_t group = 0; group < groups.size(); ++group) {
    const auto& [store, state] = stores[group];
    if (state.applied_index() != 0 || !has_entries(groups[group]))
      continue;
    // The node may still return to the former cluster.
    for (const auto& id : {format.cluster(), format.joining().former_cluster})
      if (const auto cluster = domain::parse_uuid(id))
        TRY(record_due_gap(*cluster, store, groups[group]));
  }
  return {};
}

result<void> record_known_identity(persistence::directory_format& format,
                                   const persistence::store& store,
                                   const raft::restored& core) {
  if (format.named())
    return {};
  auto identity = TRY(cluster_of(store));
  if (identity.nil())
    identity = TRY(first_logged_identity(core));
  return identity.nil() ? result<void>{}
                        : format.name_cluster(to_string(identity));
}

result<void> check_not_left_over(const raft::members& forced,
                                 const persistence::directory_format& format,
                                 uint32_t group, const raft::restored& core,
                                 std::optional<std::string> stored) {
  const auto& mark = format.recovery_mark();
  if (mark.empty() || mark == ended_mark)
    return {};
  const auto last = parse_mark(mark);
  // Several members keep the former membership until they have a leader.
  if (!last.is_sole() && !has_rejoined(format, group, core))
    return {};
  const auto encoded =
    members_after(last.last_term_or(group, 0), core, std::move(stored));
  if (!encoded && last.is_sole())
    return {};
  const auto current = encoded ? TRY(raft::decode_members(*encoded)) : forced;
  if (last.members == mark_of(forced) && current.size() == forced.size() &&
      raft::voters_of(current) == raft::voters_of(forced))
    return {};
  return error{
    errc::recovery_needed,
    "QUEEN_RAFT_RECOVER is still set from the last forced recovery, and the "
    "members or QUEEN_RAFT_PEERS have changed since. Remove the "
    "setting, and start this node again. If it then finds no majority, stop "
    "it and force a new recovery (docs/backups.md)"};
}

result<void> force_recovery(const raft::members& members,
                            const node_parts& parts,
                            persistence::directory_format& format,
                            const std::vector<opened_store>& stores,
                            std::vector<raft::restored>& groups) {
  const auto mark = mark_of(members);
  const bool sole = members.size() == 1;
  const auto last = parse_mark(format.recovery_mark());
  const bool repeats = last.members == mark;
  bool has_data = format.named();
  for (uint32_t group = 0; group < groups.size(); ++group) {
    auto& core = groups[group];
    const bool finished = repeats && !sole && has_rejoined(format, group, core);
    // The recovered cluster's own membership must reach every member's store.
    // Without recorded terms, only a finished recovery is known to have one.
    replace_memberships_with_noops(
      core, repeats ? last.last_term_or(group, finished ? 0 : every_term)
                    : every_term);
    // Others may have committed entries without this node since. Under the same
    // identity, its log must not become authoritative again.
    if (finished)
      continue;
    core.set_aside.reset();
    if (has_entries(core)) {
      has_data = true;
      core.origin = raft::log_origin::alone;
    } else {
      // The setting says that the group had data. Like a node under repair,
      // this one copies a survivor, but founds no group with other empty nodes.
      core.set_aside = raft::log_position{};
    }
  }
  if (repeats) {
    parts.warn("QUEEN_RAFT_RECOVER is still set from the last forced recovery, "
               "and starts no new one. Remove the setting");
    // A sole member may just have cut its log, and 0.10.0 recorded no due gaps.
    if (!sole && !last.terms.empty())
      return {};
    const auto cluster = domain::parse_uuid(format.cluster());
    return record_due_gaps(cluster.value_or(domain::uuid{}), stores, groups);
  }
  const auto recorded = mark + last_terms_of(groups);
  if (!has_data)
    return format.record_recovery({}, recorded);
  const auto cluster =
    sole ? parts.env->new_uuid() : derived_identity(format.cluster(), mark);
  TRY(record_due_gaps(cluster, stores, groups));
  const auto identity = to_string(cluster);
  persistence::pending_join joining{format.cluster()};
  for (uint32_t group = 0; !sole && group < groups.size(); ++group)
    joining.groups.insert(group);
  TRY(format.record_recovery(identity, recorded, joining));
  parts.warn(fmt::format(
    "QUEEN_RAFT_RECOVER: this node continues as cluster {}. Writes that only "
    "other nodes had are lost, and former members can join again only on "
    "empty directories. Remove the setting before the next start",
    identity));
  return {};
}

result<void>
check_needs_no_second_recovery(const std::vector<raft::data_status>& voters) {
  const auto count = [&](raft::log_origin origin) {
    return static_cast<size_t>(
      std::count_if(voters.begin(), voters.end(), [&](const auto& voter) {
        return voter.origin == origin &&
               voter.set_aside == raft::log_position{};
      }));
  };
  if (count(raft::log_origin::alone) != 0 ||
      !raft::may_have_lost_entries(voters.size(),
                                   count(raft::log_origin::rejoining)))
    return {};
  return error{
    errc::recovery_needed,
    "QUEEN_RAFT_RECOVER is still set from the last forced recovery, and a "
    "majority of the voters have lost their data since. To force a new "
    "recovery, start this node once without the setting, stop it, and start it "
    "with the setting (docs/backups.md)"};
}

bool is_recovered_alone(const persistence::directory_format& format) {
  return parse_mark(format.recovery_mark()).is_sole();
}

result<void> end_forced_recovery(persistence::directory_format& format) {
  const auto& mark = format.recovery_mark();
  if (mark.empty() || mark == ended_mark)
    return {};
  const auto identity = format.cluster();
  return format.record_recovery(identity, ended_mark, format.joining());
}

result<void> undo_forced_recovery(persistence::directory_format& format,
                                  const std::string& former_identity) {
  return format.record_recovery(former_identity, ended_mark);
}

result<void>
adopt_recovered_identity(const persistence::directory_format& format,
                         const std::vector<opened_store>& stores,
                         std::vector<raft::restored>& groups) {
  auto identity = domain::parse_uuid(format.cluster());
  // Until it has copied group 0, a new member cannot know its cluster.
  if (!identity && has_entries(groups[0]))
    identity = TRY(cluster_of(stores[0].store));
  for (uint32_t group = 0; identity && group < groups.size(); ++group)
    if (has_entries(groups[group]))
      TRY(
        adopt_in_group(format, *identity, group, stores[group], groups[group]));
  return {};
}

} // namespace queen::actors
