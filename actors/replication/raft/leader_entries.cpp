#include "actors/replication/raft/leader_entries.hpp"

#include "actors/domain/gap_entry.hpp"
#include "actors/domain/operations.hpp"

#include <fmt/format.h>

namespace queen::actors {

raft::index_t leader_entries::begin_term() {
  raise_to_founding_level();
  if (!due_gaps_.empty())
    leave_due_gaps();
  return core_.log().last_index();
}

void leader_entries::propose_due() {
  raise_to_founding_level();
  record_clock_lag();
}

result<void> leader_entries::propose(domain::log_entry entry,
                                     format_level logged) {
  auto bytes = levels_.encode(entry, *wiring_.env, logged);
  auto index = bytes ? core_.propose(*bytes) : bytes.reason();
  return index ? result<void>{} : index.reason();
}

void leader_entries::raise_to_founding_level() {
  if (!core_.recovery().is_founder() || !wiring_.formats)
    return;
  if (!founding_level_)
    founding_level_ = wiring_.formats->common_level(core_.members());
  if (!founding_level_ || *founding_level_ <= wiring_.status->level.load() ||
      !core_.is_leader() || raised_in_term_ == core_.term())
    return;
  domain::log_entry entry;
  entry.level = *founding_level_;
  if (propose(std::move(entry)))
    raised_in_term_ = core_.term();
}

void leader_entries::forget_gaps_left_by(const raft::entry& entry,
                                         std::vector<domain::due_gap>& gaps) {
  if (gaps.empty() || level_of(entry) == first_level)
    return;
  // The applier stops the node at an entry that does not decode.
  if (const auto decoded = domain::decode_entry(entry.payload))
    for (const auto& effect : decoded->effects)
      if (const auto* gap = std::get_if<domain::skip_versions>(&effect))
        domain::take_left_gap(gaps, entry.term,
                              domain::named_gap(*gap, decoded->request_id));
}

// The entries of earlier leaders commit before this one serves. They may have
// left the gap, or raised the level.
void leader_entries::leave_due_gaps() {
  auto missing = due_gaps_;
  auto logged = wiring_.status->level.load();
  const auto& log = core_.log().entries();
  for (auto index = core_.log().delivered() + 1; index <= log.last(); ++index) {
    forget_gaps_left_by(log.at(index), missing);
    logged = std::max(logged, level_of(log.at(index)));
  }
  for (const auto& due : missing)
    skip_versions(due.cluster, logged);
}

void leader_entries::skip_versions(const domain::uuid& cluster,
                                   format_level logged) {
  const domain::skip_versions gap{
    static_cast<domain::version_t>(wiring_.env->wall_us()), cluster};
  if (name_recovery(gap, logged))
    return;
  if (auto proposed = propose(domain::gap_entry(gap, logged), logged);
      !proposed)
    wiring_.warn(fmt::format(
      "group {}: QUEEN_RAFT_RECOVER leaves no gap in key versions, so lock "
      "tokens of the lost members may be issued again: {}",
      wiring_.group, proposed.reason().detail));
}

// A sole survivor draws a random cluster id, and needs no recovery id.
bool leader_entries::name_recovery(domain::skip_versions gap,
                                   format_level logged) {
  if (wiring_.group != 0 || !wiring_.formats || core_.members().size() == 1)
    return false;
  gap.recovery = wiring_.env->new_uuid();
  domain::log_entry entry;
  entry.effects.emplace_back(gap);
  const auto proposed = propose(std::move(entry), logged);
  if (!proposed)
    wiring_.warn(fmt::format(
      "QUEEN_RAFT_RECOVER cannot record a recovery id, so the nodes of another "
      "forced recovery with the same members could join this cluster and "
      "corrupt it. Empty the data directories of any earlier recovery, and "
      "those of this one before a later one: {}",
      proposed.reason().detail));
  return static_cast<bool>(proposed);
}

// Never raises the format level, which would prevent a downgrade of the
// cluster.
void leader_entries::record_clock_lag() {
  auto& clock = wiring_.status->clock;
  auto lag_us = clock.lag_to_record();
  if (!lag_us || !core_.leads())
    return;
  domain::log_entry entry;
  entry.stamp = clock.now(*wiring_.env);
  entry.effects.emplace_back(domain::record_clock_lag{*lag_us});
  if (domain::level_needed(entry) <= wiring_.status->level.load() &&
      propose(std::move(entry)))
    clock.recorded(*lag_us);
}

} // namespace queen::actors
