// Identifiers shared by all modules above persistence.

#pragma once

#include "config/scalars.hpp"

namespace queen::domain {

using queue_id = uint64_t; // unique in a raft group, never reused
using partition_id =
  uint64_t; // unique in a raft group, never reused; digits on the wire
using offset_t = uint64_t;  // position in a partition, from 0, no gaps
using version_t = uint64_t; // of a KV row; unique and increasing per tenant

/// The tenant of a request that names none.
uuid default_tenant();

/// The 64-bit hash that indexes look ids up by. Stable for ever: it is stored.
uint64_t id_hash(std::string_view text);
/// Of a name within a namespace or a queue. Not stored.
inline uint64_t id_hash(std::string_view scope, std::string_view name) {
  return id_hash(scope) * 31 + id_hash(name);
}

/// The group of a call that names none.
inline constexpr std::string_view queue_mode_group = "__QUEUE_MODE__";
/// The group under which timers that cannot fire are filed.
inline constexpr std::string_view timer_group = "__timer__";
inline constexpr std::string_view default_partition = "Default";

/// Names are parts of keys of the store: short keys keep its index small.
inline constexpr size_t name_bytes_max = 1024;

} // namespace queen::domain
