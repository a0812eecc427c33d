#include "actors/node/archive/replay_target.hpp"

#include "config/time_input.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::actors {

using persistence::archive_catalog;

namespace {

error entry_not_archived(const archive_catalog& catalog, entry_id entry) {
  return outside_archive(catalog, fmt::format("the archive has no entry {}:{}",
                                              entry.group, entry.index));
}

bool is_past_archive(const archive_catalog& catalog, entry_id entry) {
  return entry.group >= catalog.groups() ||
         entry.index > catalog.last_index(entry.group);
}

/// A base has every write that was acknowledged before it began, and its name
/// has that time. To be unique, a name can be a second ahead.
bool shows_idle_at(const persistence::archive_base& base,
                   domain::time_us time) {
  const auto name = base.path.substr(base.path.rfind('/') + 1);
  const auto start = name.find('-') + 1;
  const auto began = time_input::parse_time_position(
    name.substr(start, name.find('-', start) - start), 0);
  const auto ended = time_input::parse_iso8601(base.manifest.created_at);
  return began && ended && began->timestamp <= *ended &&
         time <= began->timestamp - domain::second_us &&
         std::ranges::all_of(base.manifest.groups, [time](const auto& group) {
           return group.term != 0 && group.stamp <= time;
         });
}

/// Empty unless a base shows that nothing changed from `time` until it began.
replay_bounds idle_bounds(const archive_catalog& catalog,
                          domain::time_us time) {
  replay_bounds out;
  for (const auto& base : catalog.bases)
    if (shows_idle_at(base, time)) {
      catalog.warn(
        fmt::format("no log file reaches {}, but {} shows that the cluster was "
                    "idle then, if that node's wall clock was right",
                    domain::to_iso(time), base.path));
      for (const auto& group : base.manifest.groups)
        out.push_back({UINT64_MAX, time, group.index});
      break;
    }
  return out;
}

} // namespace

error outside_archive(const archive_catalog& catalog,
                      const std::string& problem) {
  return {errc::bad_request, problem + "; " + catalog.describe_ranges()};
}

result<replay_bounds> bounds_until(const archive_catalog& catalog,
                                   domain::time_us time) {
  replay_bounds out;
  domain::time_us earliest = INT64_MAX;
  for (uint32_t group = 0; group < catalog.groups(); ++group) {
    const auto reaching = TRY(catalog.file_reaching(group, time));
    if (!reaching || reaching->last().stamp >= earliest)
      continue;
    earliest = reaching->last().stamp;
    out.clear();
    for (const auto commit : reaching->commits)
      out.push_back({UINT64_MAX, time, commit});
  }
  if (out.empty())
    out = idle_bounds(catalog, time);
  if (out.empty())
    return outside_archive(catalog, "the archive's intact files end before " +
                                      domain::to_iso(time));
  return out;
}

result<replay_bounds> bounds_before(const archive_catalog& catalog,
                                    entry_id entry) {
  if (entry.index == 0 || is_past_archive(catalog, entry))
    return entry_not_archived(catalog, entry);
  replay_bounds out(1);
  if (catalog.groups() > 1) {
    const auto stamp = catalog.stamp_of(entry.group, entry.index);
    if (!stamp)
      return entry_not_archived(catalog, entry);
    out = TRY(bounds_until(catalog, *stamp));
  }
  out[entry.group] = {entry.index - 1};
  return out;
}

result<replay_bounds> bounds_through(const archive_catalog& catalog,
                                     const std::vector<entry_id>& entries) {
  replay_bounds out(catalog.groups());
  for (const auto& entry : entries) {
    if (is_past_archive(catalog, entry))
      return entry_not_archived(catalog, entry);
    if (out[entry.group].index != UINT64_MAX)
      return error{errc::bad_request,
                   fmt::format("group {} is named twice", entry.group)};
    out[entry.group].index = entry.index;
  }
  if (entries.size() == out.size())
    return out;
  for (const auto& entry : entries) {
    const auto stamp = catalog.stamp_of(entry.group, entry.index);
    if (!stamp)
      return entry_not_archived(catalog, entry);
    for (uint32_t group = 0; group < out.size(); ++group)
      if (out[group].index == UINT64_MAX)
        out[group].stamp =
          std::min(out[group].stamp, *stamp - (group > entry.group ? 1 : 0));
  }
  return out;
}

} // namespace queen::actors
