#include "actors/partition/seek_gaps.hpp"

#include "actors/domain/feature_levels.hpp"
#include "actors/domain/removal_times.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/partition/block_reader.hpp"
#include "actors/protocol/workflow_rewinds.hpp"

namespace queen::actors {

using namespace domain;

static_assert(applies_from::removal_times == workflow_rewinds::complete_level,
              "both records are complete from the same time on");

std::optional<seek_gaps> find_seek_gaps(const persistence::store& store,
                                        const move_group& seek) {
  if (!seek.queue || (seek.to != group_target::time && !seek.offset))
    return std::nullopt;
  const auto read_time = [&](const std::string& row_key) {
    return static_cast<time_us>(read_row<uint64_t>(store, row_key).value_or(0));
  };
  const auto recorded_since =
    read_time(key::meta(workflow_rewinds::complete_since_row));
  const auto queue =
    read_row<queue_record>(store, key::queue(seek.tenant, *seek.queue));
  if (!queue)
    return std::nullopt;
  seek_gaps gaps;
  if (seek.partition) {
    const auto id = read_row<uint64_t>(
      store, key::partition_by_name(queue->id, *seek.partition));
    const stored_blocks blocks{store, queue->id, id.value_or(no_partition)};
    const auto row = blocks.row();
    if (row && seek.offset && *seek.offset < row->first_deliverable())
      gaps.first_offset = row->first_deliverable();
    // Messages are removed from the front, so one before the range suffices.
    if (!row || seek.offset ||
        target_of(seek, *row, blocks) > row->first_deliverable())
      return gaps;
  }
  const auto if_in_range = [&](time_us time) {
    return time >= seek.at ? time : 0;
  };
  gaps.deleted_until =
    if_in_range(read_time(removal_times::deleted_key(queue->id)));
  gaps.cancelled_until =
    if_in_range(read_time(removal_times::cancelled_key(queue->id)));
  if (queue->created_at <= recorded_since)
    gaps.recorded_since = if_in_range(recorded_since);
  return gaps;
}

} // namespace queen::actors
