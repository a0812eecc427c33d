// Reading a partition: from its tail in memory, or from the store behind it.

#pragma once

#include "actors/partition/batch.hpp"
#include "actors/partition/block_reader.hpp"
#include "actors/protocol/actor_pin.hpp"
#include "actors/runtime/local_message.hpp"

#include <caf/replies_to.hpp>
#include <caf/typed_actor.hpp>

namespace queen::actors {

using batch_receiver = caf::typed_actor<caf::reacts_to<batch_read>>;

struct read_batch : batch_request {
  batch_receiver receiver;
  bool from_loader = false; // the partition has received it before
  /// A direct call returns the batch here instead, unless a loader must read
  /// it.
  std::optional<batch_read> result = std::nullopt;
  actor_pin receiver_pin = {};
};

using reader_actor = caf::typed_actor<caf::reacts_to<read_batch>>;

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::batch_read)
QUEEN_MESSAGE(queen::actors::read_batch)
