#include "actors/replication/applier/applier_state.hpp"

#include "actors/domain/feature_levels.hpp"
#include "actors/domain/field_codec.hpp"
#include "actors/domain/founding.hpp"
#include "actors/domain/operations.hpp"
#include "actors/protocol/workflow_rewinds.hpp"
#include "actors/replication/applier/apply_effects.hpp"
#include "config/ensure.hpp"

#include <algorithm>

namespace queen::actors {

using namespace domain;

namespace {

constexpr const char* applied_row = "applied";
constexpr const char* lagged_write_row = "lagged_write_at";
constexpr uint8_t applied_version = 1;

template <class Effect>
size_t count_of(const log_entry& entry) {
  return std::count_if(
    entry.effects.begin(), entry.effects.end(),
    [](auto& change) { return std::holds_alternative<Effect>(change); });
}

/// Call for the entries up to the group's first write. The entry that founds a
/// cluster has no stamp.
void record_founding(apply_batch& batch, const log_entry& entry) {
  if (entry.stamp != 0)
    batch.rows.put(key::meta(founding::first_write_row),
                   encode_number(static_cast<uint64_t>(entry.stamp)));
  else
    for (const auto& change : entry.effects)
      if (const auto* naming = std::get_if<name_cluster>(&change))
        batch.rows.put(founding::founded_key(naming->id), encode_number(1));
}

} // namespace

result<uuid> cluster_of(const persistence::store& store) {
  auto row = store.get(key::meta(cluster_row));
  uuid out;
  if (row && row->size() == out.bytes.size())
    std::copy(row->begin(), row->end(), out.bytes.begin());
  return out;
}

static result<applier_state::position>
decode_applied_row(std::string_view row) {
  field_reader in{row};
  const uint8_t version = in.byte();
  if (in.good() && version > applied_version)
    return error{errc::format_newer,
                 "applied row of version " + std::to_string(version)};
  applier_state::position out;
  out.index = in.fixed<uint64_t>();
  out.term = in.fixed<uint64_t>();
  in(out.stamp);
  if (!in.done() || version != applied_version)
    return error{errc::damaged, "invalid applied row"};
  return out;
}

result<applier_state::position>
applier_state::stored_position(const persistence::store& store) {
  const auto row = store.get(key::meta(applied_row));
  return row ? decode_applied_row(*row) : position{};
}

result<void> applier_state::load() {
  if (const auto row = batch_.rows.get(key::meta(applied_row)))
    applied_ = TRY(decode_applied_row(*row));
  written_index_ = applied_.index;
  const auto lagged =
    TRY(batch_.rows.read(key::meta(lagged_write_row), decode_number));
  lagged_write_at_ = static_cast<time_us>(lagged.value_or(0));
  return batch_.load();
}

result<applied_entry> applier_state::apply(uint64_t index, uint64_t term,
                                           const log_entry& entry,
                                           int64_t clock_offset_us) {
  applied_entry out;
  out.index = index;
  out.term = term;
  out.request_id = entry.request_id;
  out.stamp = entry.stamp;
  if (index <= applied_.index)
    return out;
  const bool completes_rewinds =
    batch_.level < workflow_rewinds::complete_level &&
    entry.level >= workflow_rewinds::complete_level;
  const bool adopts_backoff = batch_.level < applies_from::default_backoff &&
                              entry.level >= applies_from::default_backoff;
  const bool stores_default_group =
    batch_.level < applies_from::stored_default_group &&
    entry.level >= applies_from::stored_default_group;
  // Commit earlier entries first if this one reads their rows from the store,
  // or raises the level at which their modified heads would be encoded.
  const bool raises_level = entry.level > batch_.level;
  if (raises_level || std::any_of(entry.effects.begin(), entry.effects.end(),
                                  reads_written_rows))
    TRY(commit());
  if (raises_level) {
    batch_.level = entry.level;
    batch_.rows.put(key::meta(level_row), encode_number(entry.level));
  }
  if (completes_rewinds) {
    // The first entry of a log may have no stamp, and 0 would mean "never".
    const auto since = std::max({applied_.stamp, entry.stamp, time_us{1}});
    batch_.rows.put(key::meta(workflow_rewinds::complete_since_row),
                    encode_number(static_cast<uint64_t>(since)));
  }
  out.cursors.reserve(count_of<put_cursor>(entry));
  out.kv.reserve(count_of<put_kv>(entry));
  apply_context context{batch_, out, applied_.stamp};
  if (stores_default_group)
    TRY(record_old_queues(batch_));
  if (adopts_backoff)
    TRY(give_queues_default_backoff(context));
  const auto dispatch = [&](const auto& typed) {
    return apply_effect(context, typed);
  };
  for (const auto& change : entry.effects)
    TRY(std::visit(dispatch, change));
  // After the effects, because deletions are cheaper in an empty batch.
  if (applied_.stamp == 0 && entry.level >= founding::recorded_level)
    record_founding(batch_, entry);
  if (clock_offset_us < 0 && entry.stamp - clock_offset_us > lagged_write_at_) {
    lagged_write_at_ = entry.stamp - clock_offset_us;
    batch_.rows.put(key::meta(lagged_write_row),
                    encode_number(static_cast<uint64_t>(lagged_write_at_)));
  }
  out.build_indexes();
  applied_ = {index, term, std::max(applied_.stamp, entry.stamp)};
  return out;
}

void applier_state::skip(uint64_t index, uint64_t term) {
  if (index <= applied_.index)
    return;
  applied_.index = index;
  applied_.term = term;
}

void applier_state::put_members(uint64_t index, uint64_t term,
                                std::string_view members) {
  if (index > applied_.index)
    batch_.rows.put(key::meta(members_row), std::string{members});
  skip(index, term);
}

result<std::optional<std::string>> applier_state::members() {
  return batch_.rows.get(key::meta(members_row));
}

result<void> applier_state::commit() {
  ENSURE(written_index_ <= applied_.index);
  if (written_index_ == applied_.index) {
    ENSURE(batch_.rows.empty()); // no row is written without its entry's index
    return {};
  }
  field_writer row{25};
  row.byte(applied_version);
  row.fixed(applied_.index);
  row.fixed(applied_.term);
  row(applied_.stamp);
  batch_.rows.put_unread(key::meta(applied_row), row.done());
  TRY(batch_.write());
  written_index_ = applied_.index;
  return {};
}

} // namespace queen::actors
