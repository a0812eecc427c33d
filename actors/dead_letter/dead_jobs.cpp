#include "actors/dead_letter/dead_jobs.hpp"

#include "actors/domain/message_state.hpp"
#include "actors/domain/replay_origin.hpp"
#include "actors/partition/message_range.hpp"
#include "actors/query/jobs.hpp"

#include <set>
#include <tuple>

namespace queen::actors::queries {

namespace {

bool is_copy_for_other_group(const domain::message_view& message,
                             const std::string& group) {
  if (message.replay_of.empty())
    return false;
  const auto origin = domain::decode_replay_origin(message.replay_of);
  if (!origin)
    throw persistence::read_failure{origin.reason()};
  return origin->own_group_only && origin->group != group;
}

bool is_superseded(const persistence::store& store,
                   const found_dead_letter& letter) {
  const stored_blocks blocks{store, letter.ref.queue, letter.row.partition};
  const auto row = blocks.row();
  if (!row || !letter.row.offset)
    return false;
  bool superseded = false;
  for_each_message(blocks, std::max(*letter.row.offset + 1, row->rows_from),
                   row->next, [&](const block_message& newer) {
                     superseded =
                       !is_copy_for_other_group(newer.view(), letter.row.group);
                     return !superseded;
                   });
  return superseded;
}

bool is_scheduled_again(const persistence::store& store,
                        const domain::queue_record& queue,
                        const domain::dead_letter_row& letter) {
  const auto timer = domain::read_row<domain::timer_record>(
    store, domain::key::timer(queue.tenant, queue.name, letter.partition_name));
  return timer && !timer->runs &&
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
  // A job that has failed again after a seek has several dead letters.
  std::set<std::tuple<domain::partition_id, domain::offset_t, std::string>>
    kept;
  std::erase_if(letters, [&](const found_dead_letter& letter) {
    const auto& row = letter.row;
    // The timer is read first: if it has fired, its message exists.
    return (command.job_names.empty() && !is_listed(row)) ||
           is_scheduled_again(store, *queue, row) ||
           is_superseded(store, letter) ||
           is_revived(store, now, *queue, row) ||
           (row.offset &&
            !kept.emplace(row.partition, *row.offset, row.group).second);
  });
}

} // namespace queen::actors::queries
