#include "actors/partition/response_messages.hpp"

#include <algorithm>
#include <array>
#include <memory>

namespace queen::actors {

static std::array<std::string_view*, 5>
texts_in_block(domain::message_view& message) {
  return {&message.transaction_id, &message.payload, &message.producer_sub,
          &message.headers, &message.replay_of};
}

void release_large_blocks(std::span<domain::message_view> messages,
                          uint64_t block_bytes) {
  constexpr uint64_t spare_bytes_max = 32 << 10;
  if (block_bytes <= spare_bytes_max)
    return;
  size_t bytes = 0;
  for (auto& message : messages)
    for (const auto* text : texts_in_block(message))
      bytes += text->size();
  if (block_bytes <= 2 * bytes + spare_bytes_max)
    return;
  const auto copy = std::make_shared<std::string>();
  copy->reserve(bytes); // so that the views stay valid
  for (auto& message : messages) {
    for (auto* text : texts_in_block(message)) {
      const auto start = copy->size();
      *text = std::string_view{copy->append(*text)}.substr(start);
    }
    message.owner = copy;
  }
}

} // namespace queen::actors
