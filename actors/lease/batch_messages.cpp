#include "actors/lease/batch_messages.hpp"

#include <algorithm>

namespace queen::actors {

using domain::offset_t;

bool has_replays(const batch_read& batch) {
  return std::any_of(batch.blocks.begin(), batch.blocks.end(),
                     [](auto& block) { return block->has_replays(); });
}

offset_t end_within(uint64_t bytes, const batch_read& batch, offset_t from,
                    offset_t end) {
  uint64_t whole = 0;
  for (auto& block : batch.blocks)
    whole += block->bytes();
  if (whole <= bytes)
    return end;
  whole = 0;
  for (auto& block : batch.blocks)
    for (auto at = std::max(from, block->first());
         at < std::min(end, block->end()); ++at) {
      auto message = domain::append_block::view(
        block, static_cast<uint32_t>(at - block->first()));
      whole += message.payload.size() + message.headers.size();
      if (whole > bytes && at != from)
        return at;
    }
  return end;
}

std::vector<domain::message_view> messages_of(const batch_read& batch,
                                              offset_t from, offset_t end) {
  std::vector<domain::message_view> out;
  out.reserve(end - from);
  for (auto& block : batch.blocks)
    for (auto at = std::max(from, block->first());
         at < std::min(end, block->end()); ++at)
      out.push_back(domain::append_block::view(
        block, static_cast<uint32_t>(at - block->first())));
  return out;
}

} // namespace queen::actors
