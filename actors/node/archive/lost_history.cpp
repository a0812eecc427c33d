#include "actors/node/archive/lost_history.hpp"

#include "actors/domain/effects.hpp"
#include "actors/node/archive/wall_time_check.hpp"
#include "actors/protocol/events.hpp"
#include "raft/messages.hpp"

#include <algorithm>

namespace queen::actors {

namespace {

/// An upper bound of the key versions that the file's history can have reached
/// by `now`, as versions grow more slowly than time. 0 if it writes no key.
result<uint64_t> version_bound_of(const persistence::archive_file& contents,
                                  domain::time_us now) {
  uint64_t bound = 0;
  for (const auto& entry : contents.entries) {
    if (entry.kind != static_cast<uint8_t>(raft::entry_kind::command))
      continue;
    const auto decoded = TRY(domain::decode_entry(entry.payload));
    const auto age_us = std::max<int64_t>(now - entry.position.stamp, 0);
    for (const auto& effect : decoded.effects)
      if (const auto* put = std::get_if<domain::put_kv>(&effect);
          put && !events::is_storage_tenant(put->tenant))
        bound = std::max(bound, put->version + static_cast<uint64_t>(age_us));
  }
  return bound;
}

void warn_of_unknown_history(const persistence::archive_catalog& restored,
                             const error& cause) {
  restored.warn("a part of the archive cannot be read, so compare the first "
                "key version with your highest lock token: " +
                cause.detail);
}

/// Reads the group's files backwards, as far as necessary.
void add_lost_group(const persistence::archive_catalog& restored,
                    const persistence::archive_catalog& timeline,
                    uint32_t group, domain::time_us now, lost_history& out) {
  for (const auto& base : timeline.bases)
    out.stamp = std::max(out.stamp, base.manifest.groups[group].stamp);
  auto names = timeline.files[group];
  std::stable_sort(names.begin(), names.end(),
                   [](auto& a, auto& b) { return a.last > b.last; });
  for (const auto& name : names) {
    const auto contents = timeline.read(group, name);
    if (!contents) {
      warn_of_unknown_history(restored, contents.reason());
      continue;
    }
    out.stamp = std::max(out.stamp, contents->last().stamp);
    if (timeline.cluster == restored.cluster) {
      // Its clock may have run on, ahead, after the last file was shipped.
      if (const auto& context = contents->context;
          context && context->clock.max_us > wall_time_tolerance_us)
        out.stamp = std::max(out.stamp, now + context->clock.max_us);
      return; // versions jump only at the start of a cluster
    }
    const auto bound = version_bound_of(*contents, now);
    if (!bound) {
      warn_of_unknown_history(restored, bound.reason());
    } else if (*bound != 0) {
      out.version = std::max(out.version, *bound);
      return;
    }
  }
}

} // namespace

result<lost_history>
find_lost_history(const persistence::archive_catalog& restored,
                  domain::time_us now) {
  lost_history out;
  const auto clusters =
    TRY(persistence::archived_clusters(*restored.storage, restored.root));
  for (const auto& cluster : clusters) {
    const auto timelines = persistence::archive_catalog::open_timelines(
      *restored.storage, restored.root, cluster, [](const std::string&) {});
    if (!timelines) {
      warn_of_unknown_history(restored, timelines.reason());
      continue;
    }
    for (const auto& timeline : *timelines)
      for (uint32_t group = 0; group < timeline.groups(); ++group)
        add_lost_group(restored, timeline, group, now, out);
  }
  return out;
}

} // namespace queen::actors
