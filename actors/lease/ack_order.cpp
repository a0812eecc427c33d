#include "actors/lease/ack_order.hpp"

#include "actors/lease/lease_state.hpp"

#include <algorithm>

namespace queen::actors {

void sort_by_offset(std::span<resolved_ack> acks) {
  // A stable sort allocates, and most requests are in order.
  if (!std::ranges::is_sorted(acks, {}, &resolved_ack::offset))
    std::ranges::stable_sort(acks, {}, &resolved_ack::offset);
}

std::span<const resolved_ack>
behind_unfinished(std::span<const resolved_ack> acks, cursor_move move,
                  message_lookup& messages) {
  auto from = move.from;
  for (const auto& ack : acks)
    if (ack.through && (!ack.finishes() || ack.offset < move.to))
      from = ack.offset;
  for (size_t i = 0; i < acks.size(); ++i) {
    const auto to = std::min(acks[i].offset, move.to);
    if (from < to && messages.count(from, to) > 0)
      return acks.subspan(i);
    from = std::max(from, acks[i].offset + 1);
  }
  return {};
}

void count_unnamed(std::span<const resolved_ack> acks, cursor_move move,
                   message_lookup& messages,
                   std::span<domain::ack_result> results) {
  auto from = move.from;
  for (const auto& ack : acks) {
    if (const auto to = std::min(ack.offset, move.to); from < to)
      results[ack.result].also_completed = messages.count(from, to);
    from = ack.offset + 1;
  }
}

} // namespace queen::actors
