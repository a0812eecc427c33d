// Which consumer groups read a queue, and what each has consumed. Pops,
// retention, counts, lists and alerts all use these definitions. They depend
// only on committed rows, so any thread may call them.

#pragma once

#include "actors/consumer_group/subscriptions.hpp"
#include "actors/partition/block_reader.hpp"

#include <map>

namespace queen::actors {

/// Subscriptions by group. A group without one reads from the oldest message.
using queue_readers =
  std::map<std::string, std::optional<domain::group_record>>;

/// The groups that subscribe to the queue, by name or by labels, or that have a
/// cursor in it.
queue_readers readers_of(const persistence::store& store,
                         const domain::queue_record& queue);

/// For counts: a queue without readers has all its messages pending, as if the
/// default group read it.
queue_readers or_default_reader(queue_readers readers);

/// The group needs no message of the partition before this offset, which is in
/// the retained range. `blocks` is read only if the group has no cursor.
domain::offset_t
consumed_offset(const std::optional<domain::group_record>& subscription,
                const std::optional<domain::cursor_record>& cursor,
                const domain::partition_row& row, const block_reader& blocks);

/// The input of domain/message_state.hpp. `blocks` is read likewise.
domain::reader_mark
mark_of_reader(const std::optional<domain::group_record>& subscription,
               const std::optional<domain::cursor_record>& cursor,
               const domain::queue_options& options,
               const domain::partition_row& row, const block_reader& blocks);

/// Decides where a group starts in a queue, given the subscription that its
/// first pop asks for. A start that a seek has stored wins. If a pop below
/// format level 11 names none, the first group of an unordered queue gets the
/// jobs that are waiting.
domain::group_record resolve_start(const persistence::store& store,
                                   const domain::queue_record& queue,
                                   domain::group_record requested);

/// Whether the group may join an unordered queue only as its first reader, or
/// with a stated start.
bool is_new_reader(const persistence::store& store,
                   const domain::queue_record& queue, const std::string& group);

/// A group that joins the readers of an unordered queue would run their jobs
/// again, so its pop must say where it starts. Errors: start_required.
result<void> check_start(const persistence::store& store,
                         const domain::queue_record& queue,
                         const domain::pop& pop);

} // namespace queen::actors
