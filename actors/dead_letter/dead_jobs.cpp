#include "actors/dead_letter/dead_jobs.hpp"

#include "actors/domain/replay_origin.hpp"
#include "actors/partition/message_range.hpp"
#include "actors/query/jobs.hpp"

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
  std::erase_if(letters, [&](const found_dead_letter& letter) {
    return (command.job_names.empty() && !is_listed(letter.row)) ||
           is_superseded(store, letter);
  });
}

} // namespace queen::actors::queries
