#include "actors/partition/group_filter.hpp"

#include "actors/domain/payloads.hpp"
#include "actors/domain/replay_origin.hpp"
#include "actors/partition/message_range.hpp"

#include <algorithm>

namespace queen::actors {

using domain::append_block;
using domain::block_ptr;
using domain::offset_t;

namespace {

// Counting evaluates the filter on at most this many messages.
constexpr uint64_t count_scan_max = 10'000;

} // namespace

result<bool> matches_stored(const domain::where& filter,
                            domain::where_subject message,
                            const persistence::payload_key_ptr& key) {
  if (filter.matches_everything())
    return true;
  auto unreadable = [&](const std::string& reason) {
    return error{errc::internal,
                 "cannot filter message \"" +
                   std::string{message.transaction_id} + "\" in partition \"" +
                   std::string{message.partition} + "\" of queue \"" +
                   std::string{message.queue} + "\": " + reason};
  };
  std::string plain, headers;
  if (persistence::payload_key::is_encrypted(message.payload)) {
    plain = message.payload;
    headers = message.headers;
    for (auto* stored : {&plain, &headers})
      if (!domain::decrypt_value(*stored, key))
        return unreadable("QUEEN_ENCRYPTION_KEY is missing or wrong");
    message.payload = plain;
    message.headers = headers;
  }
  auto matches = filter.matches(message);
  if (!matches)
    return unreadable(matches.reason().detail);
  return *matches;
}

group_filter::group_filter(const domain::group_record& group,
                           persistence::payload_key_ptr key)
  : group_(group.group), history_(group.older_filters), key_(std::move(key)) {
  if (group.where_since != 0)
    history_.push_back({group.where_before, group.where_since});
  if (!group.where.empty())
    history_.push_back({group.where, UINT64_MAX});
}

result<const domain::where*> group_filter::filter_at(uint64_t index) const {
  auto applies = std::partition_point(
    history_.begin(), history_.end() - 1,
    [index](auto& filter) { return filter.until < index; });
  auto cached = parsed_.find(applies->until);
  if (cached != parsed_.end())
    return &cached->second;
  auto parsed = domain::where::parse(applies->where);
  if (!parsed)
    return error{errc::internal, "cannot read the stored filter of group \"" +
                                   group_ + "\": " + parsed.reason().detail};
  return &parsed_.emplace(applies->until, std::move(*parsed)).first->second;
}

result<bool> group_filter::accepts(const append_block& block,
                                   const domain::message_view& message,
                                   const filter_scope& scope) const {
  if (!message.replay_of.empty()) {
    auto origin = domain::decode_replay_origin(message.replay_of);
    if (!origin)
      return origin.reason();
    if (origin->group == group_ || origin->own_group_only)
      return origin->group == group_;
  }
  if (!filters())
    return true;
  // A block that is proposed but not yet applied has no index.
  auto filter = filter_at(
    block.index() == 0 ? UINT64_MAX : std::max(block.index(), scope.floor));
  if (!filter)
    return filter.reason();
  return matches_stored(**filter,
                        {scope.queue, scope.partition, message.transaction_id,
                         message.payload, message.headers},
                        key_);
}

result<selection> select_messages(const group_filter& filter,
                                  const std::vector<block_ptr>& blocks,
                                  const filter_scope& scope,
                                  const selection_limits& limits) {
  selection out;
  out.scanned_end = limits.from;
  uint64_t bytes = 0;
  std::optional<error> failure;
  for_each_message(
    blocks, limits.from, limits.until, [&](const block_message& stored) {
      auto message = stored.view();
      auto accepted = filter.accepts(*stored.block, message, scope);
      if (!accepted) {
        if (stored.offset == limits.from || limits.newest_only)
          failure = accepted.reason();
        return false;
      }
      if (*accepted) {
        bytes += message.payload.size() + message.headers.size();
        if (limits.newest_only)
          out.messages.clear();
        else if (out.messages.size() == limits.messages ||
                 (bytes > limits.bytes && !out.messages.empty()))
          return false;
        if (out.messages.empty())
          out.first = stored.offset;
        out.end = stored.offset + 1;
        out.messages.push_back(std::move(message));
      }
      out.scanned_end = stored.offset + 1;
      return true;
    });
  if (failure)
    return *failure;
  return out;
}

result<accepted_messages> count_accepted(const group_filter& filter,
                                         const block_reader& blocks,
                                         const filter_scope& scope,
                                         offset_t from, offset_t to) {
  accepted_messages out;
  std::optional<error> failure;
  auto scanned_end = from;
  blocks.forward(from, [&](const block_ptr& block) {
    for_each_message(block, from, to, [&](const block_message& stored) {
      scanned_end = stored.offset + 1;
      auto accepted = filter.accepts(*block, stored.view(), scope);
      if (!accepted)
        failure = accepted.reason();
      else if (*accepted && out.count++ == 0)
        out.first = stored.offset;
      return !failure;
    });
    return !failure && scanned_end < to && scanned_end - from < count_scan_max;
  });
  if (failure)
    return *failure;
  out.approximate = scanned_end < to;
  if (out.approximate) {
    out.count += to - scanned_end;
    out.first = out.first.value_or(scanned_end);
  }
  return out;
}

} // namespace queen::actors
