#include "actors/node/archive/archive_restore.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/node/archive/archive_replay.hpp"
#include "actors/node/archive/archive_settings.hpp"
#include "actors/node/archive/lost_history.hpp"
#include "persistence/archive/timelines.hpp"

#include <fmt/format.h>

namespace queen::actors {

namespace {

/// The cursor as if its batch had not been delivered.
domain::cursor_record without_delivery(domain::cursor_record row) {
  if (row.redeliveries > 0 && --row.redeliveries == 0)
    row.seen_below = row.cursor;
  row.lease_id = {};
  row.worker.clear();
  row.batch_start = row.batch_end = row.cursor;
  row.expires_at = 0;
  return row;
}

result<void> release_live_leases(persistence::store& store) {
  applier_state state{store};
  TRY(state.load());
  domain::log_entry entry;
  entry.stamp = state.last_stamp();
  entry.level = state.level();
  for (auto rows = domain::scan_prefix(store, domain::key::all_leases());
       rows->valid(); rows->next()) {
    domain::uuid id;
    domain::partition_id partition = 0;
    domain::require_key(domain::key::parse_lease(rows->key(), id, partition));
    const auto lease = domain::stored_row<domain::lease_row>(rows->value());
    // Not read_row: the entry is applied directly, so ciphertext must stay.
    const auto cursor =
      store.get(domain::key::cursor(lease.queue, lease.group, partition))
        .transform([](const std::string& bytes) {
          return domain::stored_row<domain::cursor_record>(bytes);
        });
    if (cursor && cursor->lease_id == id &&
        has_live_lease(*cursor, entry.stamp))
      entry.effects.emplace_back(domain::put_cursor{
        lease.queue, partition, lease.group, without_delivery(*cursor), id});
  }
  TRY(state.apply(state.applied_index() + 1, state.applied_term(), entry));
  return state.commit();
}

} // namespace

result<std::vector<persistence::archive_position>>
restore_archive(const restore_wiring& wiring,
                const persistence::archive_catalog& catalog,
                const replay_bounds& bounds, restore_purpose purpose,
                const std::string& directory) {
  const bool is_fork = purpose == restore_purpose::fork;
  replay_source source{wiring, catalog, directory};
  std::vector<persistence::archive_position> ends;
  restore_plan plan;
  plan.groups = catalog.groups();
  plan.resumes_now = !is_fork;
  plan.prepare = [&]() -> result<void> {
    if (!is_fork) {
      plan.lost = TRY(find_lost_history(catalog, wiring.env->wall_us()));
      return {};
    }
    return persistence::replace_file(*wiring.target, directory,
                                     fork_origin::file_name,
                                     "cluster " + catalog.cluster + "\n");
  };
  plan.fill = [&](uint32_t group, persistence::store& store) -> result<void> {
    archive_replay replay{source, group, store, bounds[group]};
    TRY(replay.seek(bounds[group]));
    TRY(persistence::check_hidden_timelines(catalog, group,
                                            replay.position().index));
    ends.push_back(replay.position());
    return is_fork ? release_live_leases(store) : result<void>{};
  };
  TRY(create_data_directory(wiring, plan, directory));
  return ends;
}

} // namespace queen::actors
