#include "actors/diagnostics/rules/later_copies.hpp"

#include "actors/dead_letter/dead_jobs.hpp"
#include "actors/partition/block_reader.hpp"
#include "actors/partition/message_range.hpp"

#include <algorithm>
#include <map>

namespace queen::actors::diagnostics {

using namespace domain;

namespace {

/// The dead letters of one partition.
struct partition_letters {
  /// By the transaction id with which their message was first pushed.
  std::multimap<std::string, const dead_letter_row*> by_id;
  offset_t first = UINT64_MAX;

  void add(const dead_letter_row& letter, offset_t offset) {
    auto id = letter.replay_of.empty()
                ? letter.transaction_id
                : queries::origin_of_copy(letter.replay_of).transaction_id;
    by_id.emplace(id.empty() ? to_string(letter.message_id) : std::move(id),
                  &letter);
    first = std::min(first, offset);
  }

  void match(const block_message& later, std::set<uuid>& ids) const {
    const auto message = later.view();
    replay_origin origin;
    if (message.replay_of.empty())
      origin.transaction_id = message.transaction_id;
    else
      origin = queries::origin_of_copy(message.replay_of);
    for (auto [at, end] = by_id.equal_range(origin.transaction_id); at != end;
         ++at)
      if (const auto& letter = *at->second;
          letter.offset < later.offset &&
          (!origin.own_group_only || origin.group == letter.group))
        ids.insert(letter.id);
  }
};

} // namespace

std::set<uuid> later_copies::find(queue_id queue,
                                  const std::vector<dead_letter_row>& letters) {
  std::map<partition_id, partition_letters> partitions;
  for (const auto& letter : letters)
    if (letter.offset)
      partitions[letter.partition].add(letter, *letter.offset);
  // One busy queue must not use up the limits of the queues after it.
  const auto is_exhausted = [this, messages_kept = messages_left_ / 2,
                             bytes_kept = bytes_left_ / 2] {
    return messages_left_ <= messages_kept || bytes_left_ <= bytes_kept;
  };
  std::set<uuid> ids;
  for (const auto& partition : partitions) {
    if (is_exhausted())
      break;
    const stored_blocks blocks{store_, queue, partition.first};
    const auto row = blocks.row();
    if (!row)
      continue;
    const auto& own = partition.second;
    for_each_message(blocks, std::max(own.first + 1, row->rows_from), row->next,
                     [&](const block_message& later) {
                       own.match(later, ids);
                       --messages_left_;
                       bytes_left_ -=
                         std::min(bytes_left_, later.view().payload.size());
                       return !is_exhausted();
                     });
  }
  return ids;
}

} // namespace queen::actors::diagnostics
