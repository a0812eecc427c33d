#include "persistence/archive/missing_tail.hpp"

#include "config/scalars.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace queen::persistence {

namespace {

constexpr int64_t tail_tolerance_us = 60'000'000;

struct tail_evidence {
  std::vector<uint64_t> archived, committed; // the last indexes, by group
  int64_t newest_stamp = 0;
  int64_t loss_stamp = INT64_MAX;       // of the oldest file that proves a loss
  std::vector<int64_t> complete_stamps; // of files that prove none
};

bool file_follows_base(const archive_file& contents, const archive_base& base) {
  for (size_t group = 0; group < contents.commits.size(); ++group)
    if (base.manifest.groups[group].index > contents.commits[group])
      return false;
  return base.manifest.groups[contents.group].index <= contents.last().index;
}

/// Reads the group's files backwards, until one proves no loss.
void collect_tail_evidence(const archive_catalog& catalog, uint32_t group,
                           tail_evidence& out) {
  auto names = catalog.files[group];
  std::stable_sort(names.begin(), names.end(),
                   [](auto& a, auto& b) { return a.last > b.last; });
  for (const auto& name : names) {
    const auto contents = catalog.read(group, name);
    if (!contents) // a replay that needs this file reports it
      continue;
    const auto stamp = contents->last().stamp;
    out.newest_stamp = std::max(out.newest_stamp, stamp);
    bool proves_loss = false;
    for (uint32_t other = 0; other < catalog.groups(); ++other) {
      const auto commit = contents->commits[other];
      if (other == group || commit <= out.archived[other])
        continue;
      proves_loss = true;
      out.committed[other] = std::max(out.committed[other], commit);
    }
    if (!proves_loss) {
      if (contents->commits[group] <= out.archived[group] &&
          std::any_of(catalog.bases.begin(), catalog.bases.end(),
                      [&](const auto& base) {
                        return file_follows_base(*contents, base);
                      }))
        out.complete_stamps.push_back(stamp);
      return;
    }
    // A file with only Raft's own entries repeats an earlier stamp.
    out.loss_stamp =
      std::min(out.loss_stamp, stamp > contents->previous.stamp
                                 ? stamp
                                 : std::max(stamp, contents->pending_since));
  }
}

std::string missing_tail_advice(const tail_evidence& evidence) {
  int64_t until = 0;
  for (const auto stamp : evidence.complete_stamps)
    if (stamp < evidence.loss_stamp)
      until = std::max(until, stamp);
  return until == 0 ? "restore a base as an ordinary backup"
                    : "restore with --until " + domain::to_iso(until);
}

} // namespace

result<void> check_group_tails(const archive_catalog& catalog) {
  if (catalog.groups() < 2)
    return {};
  tail_evidence evidence;
  for (uint32_t group = 0; group < catalog.groups(); ++group)
    evidence.archived.push_back(catalog.last_index(group));
  evidence.committed = evidence.archived;
  for (uint32_t group = 0; group < catalog.groups(); ++group)
    collect_tail_evidence(catalog, group, evidence);
  std::vector<std::string> losses;
  for (uint32_t group = 0; group < catalog.groups(); ++group)
    if (evidence.committed[group] > evidence.archived[group])
      losses.push_back(fmt::format("entries {} to {} of group {}",
                                   evidence.archived[group] + 1,
                                   evidence.committed[group], group));
  if (losses.empty())
    return {};
  const auto problem = fmt::format("{} were committed, but are missing",
                                   fmt::join(losses, " and "));
  if (evidence.loss_stamp < evidence.newest_stamp - tail_tolerance_us)
    return error{errc::recovery_needed, problem + "; add their files, or " +
                                          missing_tail_advice(evidence)};
  catalog.warn(problem + "; their files may not have been shipped");
  return {};
}

} // namespace queen::persistence
