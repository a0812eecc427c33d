// Everything that is stored under one name, across a tenant's queues and KV
// namespaces. Reads committed rows on any thread. The cost grows with the
// number of queues and namespaces, but not with the number of other entities.

#pragma once

#include "actors/domain/replies.hpp"
#include "actors/domain/rows.hpp"
#include "actors/domain/token_scope.hpp"
#include "persistence/store/store.hpp"

#include <set>

namespace queen::actors::queries {

struct entity_filter {
  /// Matches itself, and names that continue it with `/` or `:`.
  std::string name;
  /// Rows of each kind per queue or namespace.
  size_t limit = 50;
  /// Timers and dead letters have no index by partition. This many of each are
  /// searched in every queue in which the entity has a partition.
  size_t scan_limit = 1000;
  domain::token_scope scope = {};
};

struct entity_view {
  /// JSON text. Empty if it is too large or cannot be decrypted.
  using json_text = std::string;

  struct kv_entry {
    std::string ns, key;
    domain::kv_row row; // the value is empty if it cannot be decrypted
  };
  /// A consumer group that has pending messages in a partition.
  struct backlog_entry {
    std::string group;
    domain::held_partition hold;
    domain::cursor_record cursor;
  };
  enum class status : uint8_t {
    pending,
    processing,
    completed,
    dead_letter,
    consumed // completed, or a dead letter beyond the scan limit
  };
  struct message {
    std::string queue, partition, transaction_id;
    domain::partition_id partition_id = 0;
    domain::offset_t offset = 0;
    domain::time_us created_at = 0;
    domain::uuid trace_id; // nil: none
    status state = status::pending;
    json_text payload;
  };
  struct timer {
    std::string queue, key, partition, last_error;
    domain::time_us deliver_at = 0;
    json_text payload;
  };
  struct dead_letter {
    std::string queue;
    domain::dead_letter_row row;
  };
  /// A list that may lack rows of one queue or namespace.
  struct gap {
    std::string list, source;
    bool scan_limited = false; // otherwise the response had no room

    auto operator<=>(const gap&) const = default;
  };

  std::vector<kv_entry> keys;
  std::vector<backlog_entry> backlog;
  std::vector<message> messages; // newest first
  std::vector<timer> timers;     // earliest first
  std::vector<dead_letter> dead_letters;
  std::set<gap> gaps;
};

entity_view read_entity(const persistence::store& store, domain::time_us now,
                        const domain::uuid& tenant,
                        const entity_filter& filter);

} // namespace queen::actors::queries
