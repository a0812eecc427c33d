#include "actors/node/recovery/self_repair.hpp"

#include "actors/node/directory_layout.hpp"
#include "actors/node/recovery/directory_survey.hpp"
#include "config/ensure.hpp"
#include "config/version.hpp"

namespace queen::actors {

namespace {

using persistence::repair_record;

error not_repaired(const std::string& cause) {
  return {errc::damaged, cause +
                           ". The files stay in place. If no other node "
                           "has the data, restore a backup, or run queend "
                           "--rebuild if only the log or FORMAT is corrupt "
                           "(docs/backups.md)"};
}

/// What an earlier repair recorded still holds if this one began before the
/// node had caught up.
void add_earlier_record(directory_survey& survey, const repair_record& record) {
  if (survey.cluster.empty())
    survey.cluster = record.cluster;
  for (size_t g = 0; g < std::min(survey.groups.size(), record.groups.size());
       ++g) {
    auto& group = survey.groups[g];
    const auto& earlier = record.groups[g];
    if (group.origin != raft::log_origin::rejoining)
      continue;
    group.end = {earlier.term, earlier.index};
    if (auto members = raft::decode_members(earlier.members))
      group.members = std::move(*members);
  }
}

} // namespace

self_repair::self_repair(node_settings settings, node_parts parts)
  : settings_(std::move(settings)), parts_(std::move(parts)),
    files_(*parts_.disk, settings_.directory) {}

bool self_repair::is_enabled() const {
  return settings_.auto_repair && !settings_.recover_members;
}

result<void> self_repair::request(const error& failure) {
  if (failure.code != errc::damaged)
    return failure;
  if (!is_enabled())
    return not_repaired(failure.detail);
  const std::lock_guard lock{marker_mutex_};
  requested_ = true;
  auto requested = files_.request(failure);
  if (!requested && requested.reason().code == errc::io_failed &&
      persistence::log::remove_spares(*parts_.disk,
                                      log_directory(settings_.directory)))
    requested = files_.request(failure); // the disk may have been full
  if (requested)
    return {};
  return error{requested.reason().code,
               failure.detail + ". " + requested.reason().detail};
}

result<source_watch*> self_repair::resume() {
  TRY(parts_.disk->make_directory(settings_.directory));
  auto lock = TRY(parts_.disk->lock(settings_.directory));
  record_ = TRY(files_.load());
  if (record_ && record_->stage == repair_record::step::moving)
    TRY(move(*record_));
  else if (record_ && record_->stage == repair_record::step::requested)
    TRY(decide(*record_));
  if (!watch_)
    return nullptr;
  lock_ = std::move(lock);
  return &*watch_;
}

result<void> self_repair::decide(repair_record record) {
  // Version 0.8.0 moved files in this stage, so they may be in two places.
  const bool has_begun = TRY(files_.has_begun(record));
  if (!is_enabled() && !has_begun) {
    TRY(files_.withdraw(std::move(record)));
    record_ = TRY(files_.load());
    return {};
  }
  auto survey = TRY(survey_directory(settings_, parts_));
  survey.log_intact &= !has_begun;
  add_earlier_record(survey, record);
  const auto plan = plan_repair(survey, settings_.self, settings_.members,
                                parts_.link_to != nullptr);
  if (const auto* rebuild = std::get_if<rebuild_stores>(&plan)) {
    parts_.warn("rebuilding the corrupt store from this node's log");
    record.stores = rebuild->groups;
    return move(std::move(record));
  }
  if (std::holds_alternative<copy_from_peers>(plan)) {
    watch_.emplace(std::move(survey), settings_.members, settings_.election_us);
    return {};
  }
  auto failure = not_repaired(record.cause);
  if (std::get<keep_and_stop>(plan).settings_outdated)
    failure.detail = record.cause +
                     ". The files stay in place. This node is the only voter: "
                     "list only it in QUEEN_RAFT_PEERS, and it rebuilds the "
                     "store from its log (docs/backups.md)";
  if (!has_begun)
    TRY(files_.withdraw(std::move(record)));
  return failure;
}

std::string self_repair::announce() const {
  ENSURE(watch_.has_value());
  const auto cluster = domain::parse_uuid(watch_->survey().cluster);
  return encode(announcement{settings_.highest_level, 0,
                             cluster.value_or(domain::uuid{}), version});
}

result<void> self_repair::set_aside() {
  ENSURE(record_ && watch_ && watch_->proven());
  auto record = record_.value_or(repair_record{});
  const auto& survey = watch_->survey();
  record.cluster = survey.cluster;
  record.groups.clear();
  for (const auto& group : survey.groups)
    record.groups.push_back(
      {group.end.term, group.end.index,
       group.members.empty() ? std::string{} : raft::encode(group.members)});
  TRY(move(std::move(record)));
  watch_.reset();
  lock_.reset();
  return {};
}

result<void> self_repair::move(repair_record record) {
  // Otherwise they would take space from the new copy for good.
  TRY(persistence::log::remove_spares(*parts_.disk,
                                      log_directory(settings_.directory)));
  TRY(files_.set_aside(std::move(record)));
  record_ = TRY(files_.load());
  return {};
}

node_settings self_repair::boot_settings() const {
  auto out = settings_;
  if (!record_ || record_->groups.empty())
    return out;
  out.set_aside_cluster = record_->cluster;
  for (const auto& group : record_->groups) {
    auto members = raft::decode_members(group.members);
    out.set_aside.push_back({{group.term, group.index},
                             members ? std::move(*members) : raft::members{}});
  }
  out.set_aside.resize(settings_.groups);
  return out;
}

std::optional<std::string> self_repair::quarantine() const {
  if (!record_)
    return std::nullopt;
  return settings_.directory + "/" + record_->folder;
}

result<void> self_repair::finish() {
  const std::lock_guard lock{marker_mutex_};
  return requested_ ? result<void>{} : files_.finish();
}

} // namespace queen::actors
