#include "actors/node/archive/wall_time_check.hpp"

#include "config/time_input.hpp"
#include "raft/types.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

namespace queen::actors {

namespace {

/// The last stamp of a group that is not after `time`; 0 if no file has one.
result<domain::time_us>
last_stamp_until(const persistence::archive_catalog& catalog, uint32_t group,
                 domain::time_us time) {
  const auto crossing = TRY(catalog.file_reaching(group, time + 1));
  if (!crossing)
    return catalog.stamp_of(group, catalog.last_index(group)).value_or(0);
  auto stamp = std::min(crossing->previous.stamp, time);
  for (const auto& entry : crossing->entries)
    if (entry.position.stamp <= time)
      stamp = entry.position.stamp;
  return stamp;
}

/// An offset by which one of the entries is on the other side of `time`. After
/// a gap, the file also stands for the entry before it, which a base may have.
std::optional<int64_t>
deciding_offset(const persistence::archive_file& contents, bool follows_gap,
                const persistence::clock_offsets& offsets,
                domain::time_us time) {
  const auto may_be_later = [&](domain::time_us stamp) {
    return stamp <= time &&
           stamp > time + offsets.min_us + wall_time_tolerance_us;
  };
  if (follows_gap && may_be_later(contents.previous.stamp))
    return offsets.min_us;
  for (const auto& entry : contents.entries) {
    const auto stamp = entry.position.stamp;
    if (entry.kind != static_cast<uint8_t>(raft::entry_kind::command))
      continue; // Raft's own entries only inherit a stamp
    if (may_be_later(stamp))
      return offsets.min_us;
    if (stamp > time && stamp < time + offsets.max_us - wall_time_tolerance_us)
      return offsets.max_us;
  }
  return std::nullopt;
}

error clocks_disagree(uint32_t group, int64_t offset_us, domain::time_us time) {
  return {
    errc::bad_request,
    fmt::format("--until {} is ambiguous: the cluster clock of group {} was "
                "{:.1f} seconds {} the wall clock, so entries of that "
                "time have stamps near {}. Find the first unwanted entry with "
                "queend --history, and restore with --before-entry",
                domain::to_iso(time), group,
                static_cast<double>(std::abs(offset_us)) / 1e6,
                offset_us < 0 ? "behind" : "ahead of",
                domain::to_iso(std::max<int64_t>(time + offset_us, 0)))};
}

/// Whether intact files have the group's entries after `after`, through `last`.
bool has_log_files(const persistence::archive_catalog& catalog, uint32_t group,
                   uint64_t after, uint64_t last) {
  for (const auto& name : catalog.files[group])
    if (after < last && name.first <= after + 1 && name.last > after &&
        catalog.read(group, name))
      after = name.last;
  return after >= last;
}

// If only a base has the last entry before `time`, that entry's offset may be
// lost. The base's completion is then the only wall time that bounds it.
result<void> check_unlogged_end(const persistence::archive_catalog& catalog,
                                uint32_t group, domain::time_us last_stamp,
                                domain::time_us time) {
  // An older base does not vouch for the entries that a newer one adds.
  for (const auto& base : catalog.bases)
    if (const auto stamp = base.manifest.groups[group].stamp; stamp <= time)
      last_stamp = std::max(last_stamp, stamp);
  // Several entries can have one stamp, so the index says which base is newest.
  const persistence::archive_base* later = nullptr;
  bool was_completed = false;
  for (const auto& base : catalog.bases) {
    const auto& end = base.manifest.groups[group];
    if (end.stamp == 0 || end.stamp != last_stamp)
      continue;
    was_completed |=
      time_input::parse_iso8601(base.manifest.created_at).value_or(INT64_MAX) <=
      time + wall_time_tolerance_us;
    if (!later || end.index >= later->manifest.groups[group].index)
      later = &base;
  }
  if (!later)
    return {};
  const auto& end = later->manifest.groups[group];
  const auto logged = TRY(catalog.file_reaching(group, end.stamp));
  const bool is_stamp_logged = logged && logged->previous.stamp < end.stamp;
  if (is_stamp_logged &&
      has_log_files(catalog, group, logged->last().index, end.index))
    return {};
  // A later write with this stamp was behind the wall clock, so it is recorded.
  // That also counts if the clock of the node that took a base was behind too.
  const auto lagged_write_at = later->manifest.groups[group].lagged_write_at;
  if (lagged_write_at > time + wall_time_tolerance_us)
    return outside_archive(
      catalog,
      fmt::format("--until {} precedes the base {}, which has a write from {} "
                  "by the wall clock in group {}. Use a later time or "
                  "--before-entry. If that write is in the future, a wall "
                  "clock was ahead, and only --before-entry helps",
                  domain::to_iso(time), later->path,
                  domain::to_iso(lagged_write_at), group));
  if (was_completed || is_stamp_logged)
    return {};
  const auto problem = fmt::format(
    "--until {} precedes the base {}, and no log file shows the wall time of "
    "its last entries in group {}. Use a later time or --before-entry",
    domain::to_iso(time), later->path, group);
  const auto oldest = TRY(catalog.file_reaching(group, 0));
  if (oldest && oldest->previous.stamp < end.stamp)
    return outside_archive(catalog, problem);
  // The restorable range that is listed starts at the oldest base's last stamp.
  // Its entries may be from below the level that records their offsets.
  catalog.warn(problem + " if a wall clock was stepped below format level 10");
  return {};
}

/// Whether a file shows that the group had no further entry until `time`.
bool was_idle_until(const persistence::archive_catalog& catalog, uint32_t group,
                    domain::time_us time) {
  const auto last = catalog.last_index(group);
  for (uint32_t other = 0; other < catalog.groups(); ++other)
    for (const auto& name : catalog.files[other])
      if (const auto header = catalog.read_header(other, name);
          other != group && header && header->context &&
          header->context->commits_at >= time &&
          group < header->commits.size() && header->commits[group] <= last)
        return true;
  return false;
}

// The replay trusts the commit indexes in the files that reach the target. A
// leader that crashed may have committed more than their writer has heard of.
result<void> check_idle_groups(const persistence::archive_catalog& catalog,
                               domain::time_us time) {
  std::vector<uint32_t> ended;
  bool is_stale = false;
  for (uint32_t group = 0; group < catalog.groups(); ++group) {
    const auto reaching = TRY(catalog.file_reaching(group, time));
    if (!reaching)
      ended.push_back(group);
    else if (reaching->context && reaching->context->commits_at < time)
      is_stale = true;
  }
  for (const auto group : ended)
    if (is_stale && !was_idle_until(catalog, group, time))
      return outside_archive(
        catalog,
        fmt::format("the files of group {} end before {}, when a leader was "
                    "silent, so entries may be missing. Copy the archive "
                    "again, or use an earlier time or --before-entry",
                    group, domain::to_iso(time)));
  return {};
}

} // namespace

// Every file counts: a later one if the wall clock was set back to before the
// target, and an earlier one if the cluster clock has caught up since.
result<void> check_wall_time(const persistence::archive_catalog& catalog,
                             domain::time_us time) {
  bool is_recorded = true;
  for (uint32_t group = 0; group < catalog.groups(); ++group) {
    const auto last_stamp = TRY(last_stamp_until(catalog, group, time));
    TRY(check_unlogged_end(catalog, group, last_stamp, time));
    const auto first = TRY(catalog.file_reaching(group, last_stamp));
    uint64_t covered = 0;
    for (const auto& name : catalog.files[group]) {
      const bool follows_gap = name.first > covered + 1;
      const bool is_earlier = !first || name.last <= first->previous.index;
      const auto header = catalog.read_header(group, name);
      if (!header) // a replay that needs this file reports it
        continue;
      covered = std::max(covered, name.last);
      const auto& context = header->context;
      is_recorded = is_recorded && (context || is_earlier);
      if (!context || header->previous.stamp >
                        time + std::max<int64_t>(context->clock.max_us, 0))
        continue;
      if (is_earlier && context->clock.min_us >= -wall_time_tolerance_us)
        continue;
      if (const auto contents = catalog.read(group, name))
        if (const auto offset_us =
              deciding_offset(*contents, follows_gap, context->clock, time))
          return clocks_disagree(group, *offset_us, time);
    }
  }
  if (!is_recorded)
    catalog.warn("files below format level 10 do not record the cluster "
                 "clock's offset. If a wall clock was stepped, "
                 "--until selects another moment; check the last entries with "
                 "queend --history");
  return check_idle_groups(catalog, time);
}

} // namespace queen::actors
