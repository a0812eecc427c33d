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

/// The offset from which ordinary messages are newer than this one.
result<offset_t> newer_from(const domain::message_view& message) {
  if (message.replay_of.empty())
    return message.offset + 1;
  auto origin = domain::decode_replay_origin(message.replay_of);
  if (!origin)
    return origin.reason();
  return origin->newer_from;
}

struct newer_message {
  offset_t offset = 0;
  domain::block_ptr block; // null: retention has removed the message
};

/// The newest message before `copy` that the group accepts and that is newer
/// than the copy's original, or none if the copy is the newest.
result<std::optional<newer_message>>
newer_than_copy(const group_filter& filter, const block_reader& blocks,
                const filter_scope& scope, const domain::message_view& copy) {
  auto age = newer_from(copy);
  if (!age)
    return age.reason();
  std::optional<newer_message> newest;
  std::optional<error> failure;
  auto candidates_from = *age;
  auto at = copy.offset; // everything from this offset on has been examined
  auto searching = [&] {
    return !failure && at > candidates_from &&
           copy.offset - at < searched_messages_max;
  };
  if (searching())
    blocks.backward(at - 1, [&](const domain::block_ptr& block) {
      while (searching() && at > block->first() && at <= block->end()) {
        auto message = domain::append_block::view(
          block, static_cast<uint32_t>(--at - block->first()));
        auto accepted = filter.accepts(*block, message, scope);
        auto message_age = newer_from(message);
        if (!accepted || !message_age) {
          failure = accepted ? message_age.reason() : accepted.reason();
        } else if (*accepted && *message_age > candidates_from) {
          newest = newer_message{at, block};
          candidates_from = *message_age;
        }
      }
      return searching();
    });
  if (failure)
    return *failure;
  // The rows ended first: messages that followed the original have expired.
  if (!newest && searching())
    newest = newer_message{at - 1, nullptr};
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
