#include "actors/consumer_group/candidate_loader.hpp"

namespace queen::actors {

using domain::partition_id;

void candidate_loader::add(const partition_progress& progress, bool may_defer) {
  const auto& row = progress.row;
  if (progress.cursor || may_have_messages(subscription_.current(), row))
    state_.partitions().scanned(
      progress.id, row.first_deliverable(), row.next, row.last_at,
      progress.cursor ? &*progress.cursor : nullptr, context_.now(), may_defer,
      progress.cursor ? held_until(*progress.cursor, identity_.options) : 0);
}

void candidate_loader::scan_slice() {
  auto& partitions = state_.partitions();
  const auto slice = stored_.scan(
    identity_.queue_id, partitions.scan().from(), candidate_scan::slice_rows,
    [this](auto& progress) { add(progress, true); });
  // A short scan serves the oldest work first. A long one must not hold up the
  // work that is in progress.
  constexpr uint32_t empty_slices_max = 16;
  if (slice.done || !partitions.ready().empty())
    empty_slices_ = 0;
  else if (++empty_slices_ == empty_slices_max)
    for (const auto id : context_.status->active.of(identity_.queue_id))
      load(id);
  partitions.scan_ended(slice.next, slice.done, context_.now());
}

void candidate_loader::load(partition_id id) {
  if (state_.partitions().knows(id))
    return;
  if (const auto progress = stored_.read(identity_.queue_id, id))
    add(*progress);
}

std::optional<partition_id>
candidate_loader::load_by_name(const std::string& name) {
  const auto id = stored_.find(identity_.queue_id, name);
  if (id)
    load(*id);
  return id;
}

void candidate_loader::resolve(const std::string& name) {
  if (const auto id = stored_.find(identity_.queue_id, name))
    on_found(name, *id);
}

void candidate_loader::on_found(const std::string& name, partition_id id) {
  state_.pops().bind(name, id);
  load(id);
}

void candidate_loader::add_released(const serve_pop& pop) {
  // A later step may supersede a pushed message, and a pop of one partition
  // could keep its flow slot forever.
  const auto& current = subscription_.current();
  const bool takes_pushes = !(current && current->conflation) &&
                            !(pop.command->partition && state_.flow());
  for (const auto& released : pop.released) {
    if (released.group != identity_.group)
      continue;
    // It may have been leased before this actor was loaded.
    load(released.partition);
    state_.partitions().released(released.partition, released.cursor,
                                 context_.now(), released.lease,
                                 released.refilled && takes_pushes);
  }
}

void candidate_loader::on_entry(const applied_entry& entry) {
  const auto now = context_.now();
  const auto queue = identity_.queue_id;
  auto& partitions = state_.partitions();
  for (const auto& created : entry.partitions)
    if (created.queue == queue && state_.pops().is_named(created.name))
      on_found(created.name, created.partition);
  for (const auto& append : entry.appends)
    if (append.queue == queue)
      partitions.appended(append.partition, append.end, append.created_at,
                          append.first);
  for (const auto& cursor : entry.cursors)
    if (cursor.queue == queue && cursor.group == identity_.group)
      partitions.cursor_moved(cursor.partition, cursor.cursor, now);
  for (const auto& removal : entry.erased_partitions)
    if (removal.queue == queue)
      for (const auto& partition : removal.partitions)
        partitions.forget(partition.id);
}

} // namespace queen::actors
