#include "actors/diagnostics/rules/later_copies.hpp"

#include "actors/dead_letter/dead_jobs.hpp"
#include "actors/partition/block_reader.hpp"
#include "actors/partition/message_range.hpp"

#include <algorithm>
#include <map>

namespace queen::actors::diagnostics {

using namespace domain;

namespace {

/// As written below format level 7, or for a timer's dead letter.
bool is_replay_without_origin(const message_view& message) {
  return message.replay_of.empty() &&
         message.transaction_id.starts_with("dlq:");
}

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

later_copies::outcome
later_copies::find(queue_id queue,
                   const std::vector<dead_letter_row>& letters) {
  outcome out;
  std::map<partition_id, partition_letters> partitions;
  for (const auto& letter : letters)
    if (letter.offset)
      partitions[letter.partition].add(letter, *letter.offset);
    else
      out.unknown.insert(letter.id);
  // One busy queue must not use up the limits of the queues after it.
  const auto is_exhausted = [this, messages_kept = messages_left_ / 2,
                             bytes_kept = bytes_left_ / 2] {
    return messages_left_ <= messages_kept || bytes_left_ <= bytes_kept;
  };
  for (const auto& partition : partitions) {
    const auto& own = partition.second;
    const stored_blocks blocks{store_, queue, partition.first};
    const auto row = blocks.row();
    // One past the last message that may be an unrecognized copy.
    auto unknown_end = row ? row->rows_from : UINT64_MAX;
    auto searched_end = std::max(own.first + 1, unknown_end);
    if (row && !is_exhausted())
      for_each_message(
        blocks, searched_end, row->next, [&](const block_message& later) {
          const auto message = later.view();
          own.match(later, out.found);
          searched_end = later.offset + 1;
          if (is_replay_without_origin(message))
            unknown_end = searched_end;
          --messages_left_;
          bytes_left_ -= std::min(bytes_left_, message.payload.size());
          return !is_exhausted();
        });
    if (row && searched_end < row->next)
      unknown_end = row->next;
    for (const auto& [id, letter] : own.by_id)
      if (*letter->offset + 1 < unknown_end)
        out.unknown.insert(letter->id);
  }
  return out;
}

} // namespace queen::actors::diagnostics
