#include "actors/node/backup/restore_identity.hpp"

#include "actors/domain/due_gap.hpp"
#include "actors/domain/feature_levels.hpp"
#include "actors/domain/meta_rows.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/replication/applier/applier_state.hpp"
#include "actors/replication/applier/version_gap.hpp"

#include <algorithm>

namespace queen::actors {

using namespace domain;

namespace {

/// Visits every row of the table that `any_key` belongs to.
template <class Visitor>
result<void> for_each_row(const persistence::store& store,
                          const std::string& any_key, Visitor visit) {
  const auto table = any_key.substr(0, 1);
  auto rows = store.scan(table, key::prefix_end(table));
  for (rows->seek(table); rows->valid(); rows->next())
    TRY(visit(rows->key(), rows->value()));
  return {};
}

result<version_t> first_restored_version(const persistence::store& store,
                                         time_us last_stamp,
                                         const restore_identity& identity) {
  const auto from =
    read_row<uint64_t>(store, key::meta(versions_from_row)).value_or(0);
  const auto from_time =
    read_row<uint64_t>(store, key::meta(restored_at_row)).value_or(0);
  auto last = std::max(from, identity.lost.version);
  const auto include = [&](auto row_key, auto value) -> result<void> {
    const auto version = TRY(decode_number(value));
    if (!is_event_version(row_key))
      last = std::max(last, version);
    return {};
  };
  TRY(for_each_row(store, key::kv_version({}), include));
  // Versions that began ahead of the clock stay that far ahead, so that a later
  // restore of any moment of this cluster starts above an earlier one.
  const auto now = static_cast<version_t>(identity.now);
  const auto lead = from_time != 0 && from > from_time ? from - from_time : 0;
  if (last < now + lead)
    return now + lead;
  // The last term separates repeated restores of the same data.
  return last + version_gap_min +
         (identity.now > last_stamp ? now - static_cast<version_t>(last_stamp)
                                    : now % version_gap_min);
}

} // namespace

result<uint64_t> reset_for_restore(persistence::store& store, uint32_t group,
                                   const restore_identity& identity) {
  applier_state state{store};
  TRY(state.load());
  auto batch = store.new_batch();
  batch->erase(key::meta(members_row));
  for (const auto& due : due_gaps(store)) // the restore leaves its own gap
    batch->erase(due.key());
  if (group == 0) {
    batch->put(key::meta(cluster_row),
               {reinterpret_cast<const char*>(identity.cluster.bytes.data()),
                identity.cluster.bytes.size()});
    if (state.level() < applies_from::cluster_identity)
      batch->put(key::meta(level_row),
                 encode_number(applies_from::cluster_identity));
  }
  const auto time_key = key::meta(restored_at_row);
  const auto time =
    identity.is_fork
      ? 0
      : restore_time(identity.now,
                     std::max(state.last_stamp(), identity.lost.stamp),
                     read_row<uint64_t>(store, time_key));
  batch->put(time_key, encode_number(static_cast<uint64_t>(time)));
  const auto first_version =
    TRY(first_restored_version(store, state.last_stamp(), identity));
  batch->put(key::meta(versions_from_row), encode_number(first_version));
  auto raised = for_each_row(
    store, key::kv_version({}), [&](auto row_key, auto value) -> result<void> {
      auto last = TRY(decode_number(value));
      batch->put(row_key, encode_number(std::max(last + 1, first_version)));
      return {};
    });
  if (!raised)
    return raised.reason();
  // Watches may have seen changes that are now lost, so force them to reset.
  auto reset = for_each_row(store, key::all_watched_namespaces(),
                            [&](auto row_key, auto value) -> result<void> {
                              auto space = TRY(decode_namespace(value));
                              space.forgotten =
                                std::max(space.forgotten, first_version - 1);
                              batch->put(row_key, encode(space, state.level()));
                              return {};
                            });
  if (!reset)
    return reset.reason();
  TRY(store.write(*batch));
  TRY(store.flush_unlogged());
  return first_version;
}

} // namespace queen::actors
