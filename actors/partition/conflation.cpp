#include "actors/partition/conflation.hpp"

#include "actors/domain/replay_origin.hpp"
#include "actors/partition/message_range.hpp"

#include <algorithm>

namespace queen::actors {

using domain::offset_t;

namespace {

constexpr offset_t searched_messages_max = 100'000;
// The search for a newer message takes one turn of the lease.
constexpr offset_t lookahead_messages_max = 16'384;
constexpr uint64_t lookahead_bytes_max = 16 << 20;

struct message_age {
  offset_t newer_from = 0;       // ordinary messages from here on are newer
  domain::time_us pushed_at = 0; // of a copy's original, if it was recorded
  bool is_exact = true; // false: other messages and copies may be newer too
};

offset_t first_retained(const block_reader& stored) {
  return stored.row().value_or(domain::partition_row{}).rows_from;
}

result<message_age> age_of(const domain::message_view& message,
                           offset_t rows_from) {
  if (message.replay_of.empty())
    return message_age{message.offset + 1};
  const auto origin = TRY(domain::decode_replay_origin(message.replay_of));
  // If retention has removed a later message, the exact age does not matter.
  return message_age{origin.newer_from, origin.pushed_at,
                     origin.pushed_at != 0 || origin.newer_from < rows_from};
}

bool is_certainly_newer(const message_age& age, const message_age& than,
                        offset_t rows_from) {
  // A replay places a copy from another partition among the retained messages,
  // so only the times order two copies that have none of these between them.
  if (std::max(age.newer_from, rows_from) ==
        std::max(than.newer_from, rows_from) &&
      age.pushed_at != 0 && than.pushed_at != 0 &&
      age.pushed_at != than.pushed_at)
    return age.pushed_at > than.pushed_at;
  return age.is_exact && age.newer_from > than.newer_from;
}

struct newer_message {
  offset_t offset = 0;
  domain::block_ptr block; // null: retention has removed the message
  message_age age;
};

/// The newest message before `copy` that the group accepts and that is newer
/// than the copy's original, or none if the copy is the newest.
result<std::optional<newer_message>>
newer_than_copy(const group_filter& filter, const block_reader& blocks,
                const filter_scope& scope, const domain::message_view& copy) {
  const auto rows_from = first_retained(blocks);
  auto newest_age = TRY(age_of(copy, rows_from));
  const bool precedes_removed = newest_age.newer_from < rows_from;
  std::optional<newer_message> newest;
  std::optional<error> failure;
  auto at = copy.offset; // everything from this offset on has been examined
  auto searching = [&] {
    return !failure && at > newest_age.newer_from &&
           copy.offset - at < searched_messages_max;
  };
  if (searching())
    blocks.backward(at - 1, [&](const domain::block_ptr& block) {
      while (searching() && at > block->first() && at <= block->end()) {
        auto message = domain::append_block::view(
          block, static_cast<uint32_t>(--at - block->first()));
        auto accepted = filter.accepts(*block, message, scope);
        auto age = age_of(message, rows_from);
        if (!accepted || !age) {
          failure = accepted ? age.reason() : accepted.reason();
        } else if (*accepted &&
                   is_certainly_newer(*age, newest_age, rows_from)) {
          newest = newer_message{at, block, *age};
          newest_age = *age;
        }
      }
      return searching();
    });
  if (failure)
    return *failure;
  // The rows ended first: messages that followed the original have expired.
  if (precedes_removed && searching())
    newest = newer_message{at - 1, nullptr, {at}};
  return newest;
}

} // namespace

std::vector<domain::block_ptr>
conflation_window(const block_reader& stored, const domain::block_ptr& last,
                  offset_t from, size_t blocks_max, uint64_t bytes_max) {
  std::vector<domain::block_ptr> blocks{last};
  uint64_t bytes = 0;
  auto add = [&](const domain::block_ptr& block) {
    blocks.push_back(block);
    bytes += block->bytes();
    return blocks.size() < blocks_max && bytes < bytes_max;
  };
  auto complete = [&] {
    return !blocks.back()->has_replays() || blocks.back()->first() <= from;
  };
  if (!complete())
    stored.backward(last->first() - 1,
                    [&](auto& block) { return add(block) && !complete(); });
  if (complete()) {
    std::reverse(blocks.begin(), blocks.end());
    return blocks;
  }
  blocks.clear();
  bytes = 0;
  stored.forward(from, add);
  return blocks;
}

result<offset_t> comparable_end(const group_filter& filter,
                                const block_reader& stored,
                                const std::vector<domain::block_ptr>& blocks,
                                const filter_scope& scope, offset_t from,
                                offset_t until) {
  if (std::ranges::none_of(blocks, &domain::append_block::has_replays))
    return until;
  const auto rows_from = first_retained(stored);
  message_age newest; // of the messages so far
  for (const auto& block : blocks) {
    const auto end = std::min(until, block->end());
    for (auto at = std::max(from, block->first()); at < end; ++at) {
      const auto message = block_message{block, at}.view();
      const auto age = TRY(age_of(message, rows_from));
      if (age.is_exact || is_certainly_newer(newest, age, rows_from) ||
          !TRY(filter.accepts(*block, message, scope)))
        continue;
      const auto newer = TRY(newer_than_copy(filter, stored, scope, message));
      if (!newer)
        return std::max(at, from + 1);
      newest = newer->age;
    }
  }
  return until;
}

result<void> prefer_newer(const group_filter& filter,
                          const block_reader& stored, const filter_scope& scope,
                          offset_t from, selection& selected,
                          std::vector<domain::block_ptr>& blocks) {
  if (selected.messages.empty() || selected.messages.back().replay_of.empty())
    return {};
  auto newer = newer_than_copy(filter, stored, scope, selected.messages.back());
  if (!newer)
    return newer.reason();
  if (!*newer)
    return {};
  selected.messages.clear();
  auto& block = (*newer)->block;
  auto offset = (*newer)->offset;
  selected.skipped_for_removed = !block;
  if (!block || offset < from)
    return {};
  selected.messages.push_back(domain::append_block::view(
    block, static_cast<uint32_t>(offset - block->first())));
  selected.first = offset;
  selected.end = offset + 1;
  blocks = {block};
  return {};
}

result<std::optional<offset_t>> find_newer(const group_filter& filter,
                                           const block_reader& stored,
                                           const filter_scope& scope,
                                           offset_t from, offset_t until) {
  until = std::min(until, from + lookahead_messages_max);
  std::optional<offset_t> newer;
  std::optional<error> failure;
  uint64_t bytes = 0;
  stored.forward(from, [&](const domain::block_ptr& block) {
    for_each_message(block, from, until, [&](const block_message& candidate) {
      const auto message = candidate.view();
      auto accepted = filter.accepts(*block, message, scope);
      if (!accepted)
        failure = accepted.reason();
      else if (*accepted && message.replay_of.empty())
        newer = candidate.offset;
      return !failure && !newer;
    });
    bytes += block->bytes();
    return !failure && !newer && block->end() < until &&
           bytes < lookahead_bytes_max;
  });
  if (failure)
    return *failure;
  return newer;
}

} // namespace queen::actors
