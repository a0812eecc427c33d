// How much memory the response to an engine reply needs, known before the
// response is built, and what to do when that memory is not free. Pure.

#pragma once

#include "actors/domain/replies.hpp"

namespace queen::net {

enum class when_memory_is_short : uint8_t {
  send,  // the reply reports an effect that cannot be undone
  hold,  // keep the reply until there is memory; its lease can be released
  repeat // drop the reply and run the read again when there is memory
};

when_memory_is_short memory_policy_of(const domain::command& command);
/// An estimate. Zero for replies that carry no payloads or values.
uint64_t response_bytes(const domain::reply& reply);

} // namespace queen::net
