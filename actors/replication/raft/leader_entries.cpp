#include "actors/replication/raft/leader_entries.hpp"

#include "actors/domain/gap_entry.hpp"
#include "actors/domain/operations.hpp"
#include "config/ensure.hpp"

namespace queen::actors {

raft::index_t leader_entries::begin_term() {
  levels_.begin_term(core_.log());
  raise_to_serving_level();
  if (!due_gaps_.empty())
    leave_due_gaps();
  return core_.log().last_index();
}

result<void> leader_entries::propose(domain::log_entry entry) {
  auto bytes = levels_.encode(entry, *wiring_.env);
  auto index = bytes ? core_.propose(*bytes) : bytes.reason();
  return index ? result<void>{} : index.reason();
}

// A group with old data stops at the serving level, so that it can return to
// the previous release.
void leader_entries::raise_to_serving_level() {
  auto level = wiring_.is_fork ? newest_level : serving_level;
  if (levels_.current() >= level)
    return;
  if (core_.recovery().is_founder() && levels_.current() == first_level)
    level = wiring_.formats ? wiring_.formats->founding_level(core_.members())
                            : newest_level;
  // Only a transfer makes a leader reject a proposal, and none has begun.
  const auto index =
    core_.propose(levels_.encode_first_raise(level, *wiring_.env));
  ENSURE(index);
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
// left the gap.
void leader_entries::leave_due_gaps() {
  auto missing = due_gaps_;
  const auto& log = core_.log().entries();
  for (auto index = core_.log().delivered() + 1; index <= log.last(); ++index)
    forget_gaps_left_by(log.at(index), missing);
  for (const auto& due : missing)
    skip_versions(due.cluster);
}

void leader_entries::skip_versions(const domain::uuid& cluster) {
  domain::skip_versions gap{
    static_cast<domain::version_t>(wiring_.env->wall_us()), cluster};
  // A sole survivor draws a random cluster id, and needs no recovery id.
  if (wiring_.group == 0 && core_.members().size() > 1)
    gap.recovery = wiring_.env->new_uuid();
  domain::log_entry entry;
  entry.effects.emplace_back(gap);
  const auto proposed = propose(std::move(entry));
  ENSURE(proposed);
}

void leader_entries::record_clock_lag() {
  auto& clock = wiring_.status->clock;
  auto lag_us = clock.lag_to_record();
  if (!lag_us || !core_.leads())
    return;
  domain::log_entry entry;
  entry.stamp = clock.now(*wiring_.env);
  entry.effects.emplace_back(domain::record_clock_lag{*lag_us});
  if (propose(std::move(entry)))
    clock.recorded(*lag_us);
}

} // namespace queen::actors
