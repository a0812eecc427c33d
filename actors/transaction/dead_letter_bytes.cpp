#include "actors/transaction/dead_letter_bytes.hpp"

#include "actors/partition/block_reader.hpp"

#include <algorithm>

namespace queen::actors {

bool dead_letters_exceed(const persistence::store& store,
                         std::span<const domain::effect> effects,
                         uint64_t bytes_max) {
  const auto files = [](const domain::effect& effect) {
    return std::holds_alternative<domain::file_dead_letter>(effect);
  };
  if (std::ranges::count_if(effects, files) < 2)
    return false;
  uint64_t bytes = 0;
  domain::block_ptr block;
  domain::partition_id partition = 0; // of `block`
  for (const auto& effect : effects) {
    const auto* letter = std::get_if<domain::file_dead_letter>(&effect);
    if (!letter)
      continue;
    if (!block || partition != letter->partition ||
        letter->offset < block->first() || letter->offset >= block->end()) {
      partition = letter->partition;
      block =
        stored_blocks{store, letter->queue, partition}.holding(letter->offset);
    }
    if (!block)
      continue; // retention has erased the message
    const auto message = domain::append_block::view(
      block, static_cast<uint32_t>(letter->offset - block->first()));
    bytes += message.payload.size() + message.headers.size() +
             message.transaction_id.size();
    if (bytes > bytes_max)
      return true;
  }
  return false;
}

} // namespace queen::actors
