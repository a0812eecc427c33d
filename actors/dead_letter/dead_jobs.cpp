#include "actors/dead_letter/dead_jobs.hpp"

#include "actors/domain/message_state.hpp"
#include "actors/domain/replay_origin.hpp"
#include "actors/partition/message_range.hpp"
#include "actors/query/jobs.hpp"

#include <set>
#include <tuple>

namespace queen::actors::queries {

namespace {

/// Whether a later message of the letter's partition takes over its work. A
/// message from before the failure is a job of its own; equal times prove no
/// order.
bool supersedes(const domain::message_view& later,
                const domain::dead_letter_row& letter) {
  if (later.created_at < letter.failed_at)
    return false;
  if (later.replay_of.empty())
    return true;
  const auto origin = domain::decode_replay_origin(later.replay_of);
  if (!origin)
    throw persistence::read_failure{origin.reason()};
  return !origin->own_group_only || origin->group == letter.group;
}

/// Precondition: the letter has an offset.
bool is_last_delivery(const persistence::store& store,
                      const found_dead_letter& letter) {
  const auto cursor = domain::read_row<domain::cursor_record>(
    store, domain::key::cursor(letter.ref.queue, letter.row.group,
                               letter.row.partition));
  return cursor && cursor->seen_below == *letter.row.offset + 1;
}

bool may_be_superseded(const persistence::store& store,
                       const found_dead_letter& letter) {
  const stored_blocks blocks{store, letter.ref.queue, letter.row.partition};
  const auto row = blocks.row();
  if (!row || !letter.row.offset)
    return false;
  const auto later_from = *letter.row.offset + 1;
  // The group may have done the work through a message that is now erased.
  if (later_from < row->rows_from && !is_last_delivery(store, letter))
    return true;
  bool superseded = false;
  for_each_message(blocks, std::max(later_from, row->rows_from), row->next,
                   [&](const block_message& later) {
                     superseded = supersedes(later.view(), letter.row);
                     return !superseded;
                   });
  return superseded;
}

bool is_scheduled_again(const persistence::store& store,
                        const domain::queue_record& queue,
                        const domain::dead_letter_row& letter) {
  const auto timer = domain::read_row<domain::timer_record>(
    store, domain::key::timer(queue.tenant, queue.name, letter.partition_name));
  return timer && !timer->runs && timer->created_at >= letter.failed_at &&
         domain::job_partition(timer->partition, timer->txn) ==
           letter.partition_name;
}

/// A seek delivers the job to its group again, and leaves the dead letter.
bool is_revived(const persistence::store& store, domain::time_us now,
                const domain::queue_record& queue,
                const domain::dead_letter_row& letter) {
  const auto row = stored_blocks{store, queue.id, letter.partition}.row();
  const auto cursor = domain::read_row<domain::cursor_record>(
    store, domain::key::cursor(queue.id, letter.group, letter.partition));
  if (!row || !cursor || !letter.offset)
    return false;
  const auto status = domain::status_of(
    *row, domain::mark_of(*cursor, queue.options), *letter.offset, false, now);
  if (!is_finished(status))
    return *letter.offset >= row->log_start;
  return cursor->end && status == domain::job_status::completed;
}

} // namespace

void keep_dead_jobs(const persistence::store& store, domain::time_us now,
                    const domain::replay_dead_letters& command,
                    std::vector<found_dead_letter>& letters) {
  const auto queue = queue_named(store, command.tenant, command.queue);
  if (!queue)
    return letters.clear();
  auto readers = readers_of(store, *queue);
  if (command.group)
    std::erase_if(readers, [&](const auto& reader) {
      return reader.first != *command.group;
    });
  job_reader job{store, now, *queue, readers};
  const auto is_listed = [&](const domain::dead_letter_row& row) {
    return readers.contains(row.group) && job.load(row.partition) &&
           job.status() == domain::job_status::dead;
  };
  // The copy is only for the letter's group, unless a timer has failed.
  const auto has_receiver = [&](const domain::dead_letter_row& row) {
    return row.group == domain::timer_group || readers.contains(row.group);
  };
  // A job that has failed again after a seek has several dead letters.
  std::set<std::tuple<domain::partition_id, domain::offset_t, std::string>>
    kept;
  std::erase_if(letters, [&](const found_dead_letter& letter) {
    const auto& row = letter.row;
    // The timer is read first: if it has fired, its message exists.
    return !(command.job_names.empty() ? is_listed(row) : has_receiver(row)) ||
           is_scheduled_again(store, *queue, row) ||
           may_be_superseded(store, letter) ||
           is_revived(store, now, *queue, row) ||
           (row.offset &&
            !kept.emplace(row.partition, *row.offset, row.group).second);
  });
}

} // namespace queen::actors::queries
