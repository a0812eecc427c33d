#include "actors/query/tally_view.hpp"

namespace queen::actors::queries {

using namespace domain;

section_cursor::section_cursor(const persistence::store& store, queue_id queue,
                               uint64_t section, entry from, time_us until)
  : end_(key::tally_index(queue, section, until, UINT64_MAX)),
    rows_(store.scan_index(key::tally_section(queue, section), end_)) {
  rows_->seek(key::tally_index(queue, section, from.first, from.second));
}

section_cursor::entry section_cursor::current() const {
  entry out;
  require_key(key::parse_tally_index(rows_->key(), out.first, out.second));
  return out;
}

std::optional<tally_view> tally_view::open(const persistence::store& store,
                                           time_us now, queue_id queue,
                                           const queue_readers& readers) {
  auto tally = read_row<queue_tally>(store, key::tally(queue));
  if (!tally || tally->phase != tally_phase::complete ||
      readers.size() != (tally->has_readers ? tally->readers.size() : 0))
    return std::nullopt;
  for (const auto& [group, subscription] : readers) {
    const auto reader = tally->find_reader(group);
    if (!reader ||
        tally->readers[*reader].start != reader_start_of(subscription))
      return std::nullopt;
  }
  return tally_view{store, now, std::move(*tally)};
}

const std::map<partition_id, tally_view::leased_partition>&
tally_view::leases() const {
  if (std::exchange(has_read_leases_, true) || tally_.slowest.leases == 0)
    return leases_;
  const auto queue = tally_.queue.id;
  row_finder<cursor_record> cursors{store_, key::cursors_of_queue(queue)};
  row_finder<partition_row> partitions{store_, key::partitions_of(queue)};
  const auto prefix = key::all_leases();
  const auto rows = store_.scan_index(prefix, key::prefix_end(prefix));
  for (rows->seek(prefix); rows->valid(); rows->next()) {
    const auto lease = stored_row<lease_row>(rows->value());
    const auto reader =
      lease.queue == queue ? tally_.find_reader(lease.group) : std::nullopt;
    if (!reader)
      continue;
    uuid id;
    partition_id partition = 0;
    require_key(key::parse_lease(rows->key(), id, partition));
    const auto cursor =
      cursors.find(key::cursor(queue, lease.group, partition));
    auto row = partitions.find(key::partition(queue, partition));
    if (!row || !cursor || !has_live_lease(*cursor, now_))
      continue;
    auto& leased = leases_[partition];
    leased.messages[*reader] = leased_count(*cursor, row->log_start);
    leased.row = std::move(*row);
  }
  return leases_;
}

} // namespace queen::actors::queries
