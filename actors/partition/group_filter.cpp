#include "actors/partition/group_filter.hpp"

#include "actors/domain/payloads.hpp"
#include "actors/domain/replay_origin.hpp"

#include <algorithm>

namespace queen::actors {

using domain::append_block;
using domain::block_ptr;
using domain::offset_t;

namespace {

// A count of what waits looks at no more than this.
constexpr uint64_t counted_max = 10'000;

} // namespace

result<bool> matches_stored(const domain::where& filter,
                            domain::where_subject message,
                            const persistence::payload_key_ptr& key) {
  if (filter.everything())
    return true;
  auto unreadable = [&](const std::string& why) {
    return error{errc::internal,
                 "cannot filter message \"" +
                   std::string{message.transaction_id} + "\" in partition \"" +
                   std::string{message.partition} + "\" of queue \"" +
                   std::string{message.queue} + "\": " + why};
  };
  std::string plain;
  if (persistence::payload_key::is_sealed(message.payload)) {
    plain = message.payload;
    if (domain::open_payload(plain, key) == domain::payload_state::closed)
      return unreadable("QUEEN_ENCRYPTION_KEY is missing or wrong");
    message.payload = plain;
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
  auto known = parsed_.find(applies->until);
  if (known != parsed_.end())
    return &known->second;
  auto parsed = domain::where::parse(applies->where);
  if (!parsed)
    return error{errc::internal, "cannot read the stored filter of group \"" +
                                   group_ + "\": " + parsed.reason().detail};
  return &parsed_.emplace(applies->until, std::move(*parsed)).first->second;
}

result<bool> group_filter::takes(const append_block& block,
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
  // A block that is still on its way through the log has no index.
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
                                  const selection_limits& within) {
  selection out;
  out.looked_upto = within.from;
  uint64_t bytes = 0;
  for (auto& block : blocks)
    for (auto at = std::max(within.from, block->first());
         at < std::min(within.until, block->end()); ++at) {
      auto message =
        append_block::view(block, static_cast<uint32_t>(at - block->first()));
      auto taken = filter.takes(*block, message, scope);
      if (!taken && (at == within.from || within.newest_only))
        return taken.reason();
      if (!taken)
        return out;
      if (*taken) {
        bytes += message.payload.size() + message.headers.size();
        if (within.newest_only)
          out.messages.clear();
        else if (out.messages.size() == within.messages ||
                 (bytes > within.bytes && !out.messages.empty()))
          return out;
        if (out.messages.empty())
          out.first = at;
        out.end = at + 1;
        out.messages.push_back(std::move(message));
      }
      out.looked_upto = at + 1;
    }
  return out;
}

result<taken_messages> count_taken(const group_filter& filter,
                                   const block_reader& blocks,
                                   const filter_scope& scope, offset_t from,
                                   offset_t to) {
  taken_messages out;
  std::optional<error> failure;
  auto looked_upto = from;
  blocks.forward(from, [&](const block_ptr& block) {
    for (auto at = std::max(from, block->first());
         at < std::min(to, block->end()); ++at) {
      auto message =
        append_block::view(block, static_cast<uint32_t>(at - block->first()));
      looked_upto = at + 1;
      auto taken = filter.takes(*block, message, scope);
      if (!taken) {
        failure = taken.reason();
        return false;
      }
      if (!*taken)
        continue;
      ++out.count;
      if (!out.first)
        out.first = at;
    }
    return looked_upto < to && looked_upto - from < counted_max;
  });
  if (failure)
    return *failure;
  out.approximate = looked_upto < to;
  if (out.approximate) {
    out.count += to - looked_upto;
    out.first = out.first.value_or(looked_upto);
  }
  return out;
}

} // namespace queen::actors
