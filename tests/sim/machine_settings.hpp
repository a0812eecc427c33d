// The configuration of a simulated node. Limits are small and random, so that
// short runs reach them.

#pragma once

#include "actors/node/node.hpp"
#include "persistence/payload_key.hpp"
#include "tests/sim/sabotage.hpp"

#include <random>

namespace queen::sim {

struct machine_options {
  raft::node_id id = 1;
  raft::members members{{1, {}}};
  uint32_t groups = 1;
  uint64_t seed = 1;
  sabotage broken = sabotage::none;
  /// Until it boots again, it stands for the previous release: it announces
  /// `serving_level`.
  bool previous_release = false;
  uint64_t checkpoint_bytes = 0; // 0: so few that short runs make some
  /// Its directory has files of others when it boots first.
  bool occupied = false;
  /// Its log keeps what its store has, to be compared with another one's.
  bool keeps_log = false;
  bool large_messages = false;
  uint32_t candidates_max = 0; // see group_limits; 0: the default
  uint64_t tally_partitions_min = 1024;
  bool small_limits = false; // see plan
  /// Its data may decay for good. It repairs itself, or stops and says why.
  bool repairs = false;
  bool archives = false;
  persistence::payload_key_ptr keys = nullptr;
  /// If set, these and not the world choose the Raft group of a request.
  std::optional<actors::shared_settings> shared = std::nullopt;
  int64_t election_us = 1'000'000;
  bool joins = false; // QUEEN_RAFT_JOIN
};

/// Small, so that short runs recycle segments and make checkpoints.
inline constexpr uint64_t segment_bytes = 4 * persistence::unbuffered_block;

/// Drawn again for each boot.
actors::node_settings random_settings(const machine_options& options,
                                      std::mt19937_64& random);
/// Puts a write buffer and caches of random sizes in front of the store.
std::unique_ptr<persistence::store>
with_random_buffer(std::unique_ptr<persistence::store> backing,
                   std::mt19937_64& random);

} // namespace queen::sim
