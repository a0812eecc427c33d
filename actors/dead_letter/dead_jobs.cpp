#include "actors/dead_letter/dead_jobs.hpp"

#include "actors/domain/replay_origin.hpp"
#include "actors/partition/message_range.hpp"
#include "actors/query/jobs.hpp"

namespace queen::actors::queries {

using namespace domain;

replay_origin origin_of_copy(std::string_view replay_of) {
  auto origin = decode_replay_origin(replay_of);
  if (!origin)
    throw persistence::read_failure{origin.reason()};
  return std::move(*origin);
}

namespace {

enum class later_message { for_another_group, another_job, same_job };

/// A copy records its job and its group. A push repeats the job unless it
/// precedes the failure; equal times prove no order.
later_message classify(const message_view& later,
                       const dead_letter_row& letter) {
  using enum later_message;
  if (later.replay_of.empty())
    return later.created_at < letter.failed_at ? another_job : same_job;
  const auto origin = origin_of_copy(later.replay_of);
  if (origin.own_group_only && origin.group != letter.group)
    return for_another_group;
  const auto job = letter.replay_of.empty()
                     ? letter.message_id
                     : origin_of_copy(letter.replay_of).message_id;
  return origin.message_id == job ? same_job : another_job;
}

bool is_scheduled_again(const persistence::store& store,
                        const queue_record& queue,
                        const dead_letter_row& letter) {
  const auto timer = read_row<timer_record>(
    store, key::timer(queue.tenant, queue.name, letter.partition_name));
  return timer && !timer->runs && timer->created_at >= letter.failed_at &&
         job_partition(timer->partition, timer->txn) == letter.partition_name;
}

std::optional<cursor_record> cursor_of(const persistence::store& store,
                                       const queue_record& queue,
                                       const dead_letter_row& letter) {
  return read_row<cursor_record>(
    store, key::cursor(queue.id, letter.group, letter.partition));
}

bool ended_as(const std::optional<cursor_record>& cursor, job_status status) {
  return cursor && cursor->end && cursor->end->status == status;
}

} // namespace

bool is_current_failure(const persistence::store& store,
                        const queue_record& queue,
                        const dead_letter_row& letter) {
  // The timer is read first: if it has fired, its message exists.
  if (is_scheduled_again(store, queue, letter))
    return false;
  const stored_blocks blocks{store, queue.id, letter.partition};
  const auto row = blocks.row();
  if (!row || !letter.offset)
    return true;
  const auto later_from = *letter.offset + 1;
  const auto cursor = cursor_of(store, queue, letter);
  // The group receives the message again, after a seek or a new start.
  if (letter.group != timer_group &&
      consumed_offset(subscription_of(store, queue, letter.group), cursor, *row,
                      blocks) < later_from)
    return false;
  // The group may have run the job through a message that is now erased.
  if (later_from < row->rows_from &&
      !(cursor && cursor->seen_below == later_from))
    return false;
  bool has_later_run = false;
  // A cursor records only how the group's last message ended.
  bool is_completed =
    ended_as(cursor, job_status::completed) && cursor->cursor >= later_from;
  for_each_message(blocks, std::max(later_from, row->rows_from), row->next,
                   [&](const block_message& later) {
                     const auto kind = classify(later.view(), letter);
                     if (kind == later_message::another_job && is_completed)
                       is_completed = later.offset >= cursor->cursor;
                     has_later_run = kind == later_message::same_job;
                     return !has_later_run;
                   });
  return !has_later_run && !is_completed;
}

void keep_dead_jobs(const persistence::store& store, time_us now,
                    const replay_dead_letters& command,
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
  const auto is_selected = [&](const dead_letter_row& row) {
    // The copy is only for the letter's group, unless a timer has failed.
    if (!command.job_names.empty())
      return row.group == timer_group || readers.contains(row.group);
    // Another group's copy hides the status until this group's next pop.
    return readers.contains(row.group) && job.load(row.partition) &&
           (job.status() == job_status::dead ||
            (command.group &&
             ended_as(cursor_of(store, *queue, row), job_status::dead)));
  };
  std::erase_if(letters, [&](const found_dead_letter& letter) {
    return !is_selected(letter.row) ||
           !is_current_failure(store, *queue, letter.row);
  });
}

} // namespace queen::actors::queries
