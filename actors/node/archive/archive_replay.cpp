#include "actors/node/archive/archive_replay.hpp"

#include "actors/domain/entry_header.hpp"
#include "config/ensure.hpp"
#include "persistence/archive/timelines.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::actors {

namespace {

constexpr size_t replay_batch_bytes = 256 << 10;
// Reads slow down with every range tombstone that is not flushed.
constexpr size_t replay_ranges_max = 4096;
constexpr uint64_t entries_between_checks = 256;
constexpr int64_t replay_report_interval_us = 2 * domain::second_us;

} // namespace

archive_replay::archive_replay(replay_source& source, uint32_t group,
                               persistence::store& store, replay_bound end)
  : source_(source), group_(group), store_(store), end_(end),
    last_index_(source.catalog.last_index(group)), state_(store),
    reader_(source.catalog, group),
    reported_us_(source.wiring.env->steady_us()) {}

bool archive_replay::is_intact(const persistence::archive_base& base) {
  const auto [known, is_new] = source_.intact_bases.emplace(base.path, false);
  if (is_new) {
    source_.wiring.notice("verifying the base " + base.path);
    const auto verified =
      verify_listed_files(*source_.catalog.storage, base.path, base.manifest,
                          persistence::verification::checksums);
    if (!verified)
      source_.catalog.warn("skipping a base: " + verified.reason().detail);
    known->second = bool{verified};
  }
  return known->second;
}

// The manifests of 0.10.0 do not tell to which timeline a base belongs.
bool archive_replay::contradicts_log_files() const {
  uint64_t nearest = 0;
  for (const auto& name : source_.catalog.files[group_])
    if (name.first - 1 <= position().index)
      nearest = std::max(nearest, std::min(name.last, position().index));
  const auto logged = source_.catalog.position_of(group_, nearest);
  return logged && persistence::contradicts(*logged, position());
}

result<void> archive_replay::install_base(const replay_bound& bound,
                                          bool oldest) {
  const auto& catalog = source_.catalog;
  std::multimap<int64_t, const persistence::archive_base*> candidates;
  for (const auto& base : catalog.bases) {
    const auto index = static_cast<int64_t>(base.manifest.groups[group_].index);
    if (oldest && catalog.has_outlived_log(base))
      catalog.warn("skipping a base: the log files that follow " + base.path +
                   " have expired or are missing");
    else
      candidates.emplace(oldest ? index : -index, &base);
  }
  for (const auto& [order, base] : candidates) {
    const auto index = base->manifest.groups[group_].index;
    // If no log file has the base's stamp, only its store can tell.
    if (index > bound.index ||
        (bound.stamp != INT64_MAX &&
         catalog.stamp_of(group_, index) > bound.stamp) ||
        !is_intact(*base))
      continue;
    TRY(install_backup(source_.wiring, base->path, base->manifest, group_,
                       source_.directory, store_));
    TRY(state_.load());
    if (!bound.includes(position()) || !end_.includes(position()))
      continue;
    if (base->manifest.groups[group_].term == 0 && contradicts_log_files()) {
      const auto problem =
        base->path + " belongs to another timeline than the log files";
      if (catalog.timeline.empty())
        return error{errc::recovery_needed,
                     problem + "; remove it from this copy of the archive, or "
                               "restore it as an ordinary backup"};
      catalog.warn("skipping a base: " + problem);
      continue;
    }
    reader_.continue_after(position(), base->path);
    source_.wiring.notice(fmt::format(
      "group {}: replaying after entry {} of {}", group_, index, base->path));
    return {};
  }
  return outside_archive(
    catalog,
    fmt::format("group {} has no intact base before the target", group_));
}

result<void> archive_replay::seek(const std::optional<replay_bound>& start) {
  TRY(install_base(start.value_or(end_), !start));
  while (start && position().index < start->index) {
    const auto* entry = TRY(peek());
    if (!entry || !start->includes(entry->position))
      break;
    TRY(apply());
  }
  return commit();
}

error archive_replay::stopped_by(const error& cause) const {
  return {cause.code, fmt::format("{}; the last reachable entry is {}:{} at {}",
                                  cause.detail, group_, position().index,
                                  domain::to_iso(position().stamp))};
}

/// No intact file has the next entry.
result<void> archive_replay::check_end() const {
  const auto known = std::max(last_index_, end_.known_index);
  if (position().index >= known)
    return {};
  const auto gap = fmt::format(
    "gap: entries {} to {} of group {} are missing", position().index + 1,
    reader_.next_file_index().value_or(known + 1) - 1, group_);
  if (position().stamp < end_.stamp)
    return stopped_by({errc::recovery_needed, gap});
  source_.catalog.warn(gap + ", just after the target");
  return {};
}

result<const persistence::archived_entry*> archive_replay::peek() {
  if (next_)
    return &*next_;
  if (ended_ || position().index >= end_.index)
    return nullptr;
  auto entry = reader_.read(position().index + 1);
  if (!entry)
    return stopped_by(entry.reason());
  if (!*entry)
    TRY(check_end());
  ended_ = !*entry || !end_.includes((*entry)->position);
  if (ended_)
    return nullptr;
  decoded_ = {};
  if ((*entry)->kind == static_cast<uint8_t>(raft::entry_kind::command)) {
    auto decoded = domain::decode_entry((*entry)->payload);
    if (!decoded)
      return stopped_by(decoded.reason());
    decoded_ = std::move(*decoded);
  }
  next_ = std::move(*entry);
  return &*next_;
}

result<applied_entry> archive_replay::apply() {
  ENSURE(next_ && next_->position.index == position().index + 1);
  const auto entry = *std::exchange(next_, std::nullopt);
  const auto index = entry.position.index, term = entry.position.term;
  applied_entry applied;
  switch (static_cast<raft::entry_kind>(entry.kind)) {
  case raft::entry_kind::command: {
    const auto header = TRY(domain::decode_entry_header(*entry.payload));
    applied = TRY(state_.apply(index, term, decoded_, header.clock_offset_us));
    break;
  }
  case raft::entry_kind::noop:
    state_.skip(index, term);
    break;
  case raft::entry_kind::members:
    state_.put_members(index, term, *entry.payload);
    break;
  }
  if (position() != entry.position)
    return error{errc::damaged,
                 fmt::format("entry {}:{} is invalid", group_, index)};
  const bool is_check_due = index % entries_between_checks == 0;
  if (is_check_due || state_.pending_bytes() > replay_batch_bytes)
    TRY(commit());
  if (is_check_due)
    TRY(report_progress());
  return applied;
}

result<void> archive_replay::commit() {
  TRY(state_.commit());
  unflushed_ranges_ += state_.take_bulk_erases();
  state_.take_space_changes();
  if (unflushed_ranges_ >= replay_ranges_max) {
    unflushed_ranges_ = 0;
    return store_.flush();
  }
  return store_.needs_drain() ? store_.drain() : result<void>{};
}

result<void> archive_replay::report_progress() {
  const auto& wiring = source_.wiring;
  TRY(wiring.check_interrupt());
  const auto now_us = wiring.env->steady_us();
  if (now_us < reported_us_ + replay_report_interval_us)
    return {};
  reported_us_ = now_us;
  wiring.notice(fmt::format("group {}: entry {} of at most {}, at {}", group_,
                            position().index, std::min(last_index_, end_.index),
                            domain::to_iso(position().stamp)));
  if (TRY(wiring.target->used_percent(source_.directory)) >=
      wiring.disk_full_percent)
    return error{errc::storage_full,
                 source_.directory + " has reached QUEEN_RAFT_DISK_HIGH_PCT"};
  return {};
}

} // namespace queen::actors
