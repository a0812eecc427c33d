// Browsing messages without consuming them: a tenant's newest messages, or one
// by id, with their state in each consumer group.

#pragma once

#include "actors/domain/payloads.hpp"
#include "actors/domain/token_scope.hpp"
#include "actors/domain/where.hpp"
#include "actors/query/positions.hpp"

#include <set>

namespace queen::actors::queries {

enum class message_status : uint8_t {
  pending,
  processing,
  completed,
  dead_letter
};

struct message_details {
  std::shared_ptr<const domain::queue_record> queue;
  domain::partition_id partition = 0;
  std::string partition_name;
  domain::message_view message;
  domain::payload_state payload = domain::payload_state::plain;
  std::vector<domain::job_progress> groups;
  std::optional<domain::dead_letter_row> dead_letter; // of any group
  bool cancelled = false;

  /// The status in `group`, or across all groups if that is empty.
  message_status status(const std::optional<std::string>& group) const;
};

struct scan_position {
  domain::queue_id queue = 0;
  domain::partition_id partition = 0;
};

struct message_filter {
  std::optional<std::string> queue, partition, name_space, task, group;
  std::optional<message_status> status;
  domain::where where;
  domain::time_us from = 0, to = 0; // inclusive
  size_t limit = 200, offset = 0;
  /// Bounds the search to this many partitions, in the order of queue ids and
  /// partition ids, starting at `scan_from`.
  size_t scan_limit = SIZE_MAX;
  scan_position scan_from = {};
  domain::token_scope scope = {};
};

struct message_page {
  std::vector<message_details> messages;
  /// Where to continue if `scan_limit` ended the search.
  std::optional<scan_position> next;
};

/// Returns the newest messages first. The page ends early at its byte limit.
/// Errors: internal, if the filter cannot read a payload.
result<message_page> search_messages(const persistence::store& store,
                                     domain::time_us now,
                                     const domain::uuid& tenant,
                                     const message_filter& filter);

std::optional<message_details> find_message(const persistence::store& store,
                                            domain::time_us now,
                                            const domain::uuid& tenant,
                                            domain::partition_id partition,
                                            const std::string& transaction_id);

} // namespace queen::actors::queries
