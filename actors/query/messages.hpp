// Looking at messages without taking them: the newest ones of a tenant, or one,
// with what the consumer groups have made of them. Functions of the store
// alone.

#pragma once

#include "actors/domain/payloads.hpp"
#include "actors/domain/where.hpp"
#include "actors/query/positions.hpp"

#include <set>

namespace queen::actors::browse {

enum class message_status : uint8_t {
  pending,
  processing,
  completed,
  dead_letter
};

/// What one group has made of a message.
struct group_view_of_message {
  std::string group;
  bool passed = false;
  domain::time_us leased_until = 0; // 0: it is in no live batch
};

struct shown_message {
  std::shared_ptr<const domain::queue_record> queue;
  domain::partition_id partition = 0;
  std::string partition_name;
  domain::message_view message;
  domain::payload_state payload = domain::payload_state::plain;
  std::vector<group_view_of_message> groups;
  std::optional<domain::dead_letter_row> dead_letter; // of any group

  /// As `group` sees it; without one, as all of them together do.
  message_status status(const std::optional<std::string>& group) const;
};

struct message_filter {
  std::optional<std::string> queue, partition, name_space, task, group;
  std::optional<message_status> status;
  domain::where where;
  domain::time_us from = 0, to = 0; // both included
  size_t limit = 200, offset = 0;
};

/// Newest first. Ends early when the answer gets too large.
/// Errors: internal, when the filter cannot read a payload.
result<std::vector<shown_message>> newest(const persistence::store& rows,
                                          domain::time_us now,
                                          const domain::uuid& tenant,
                                          const message_filter& filter);

std::optional<shown_message> find_message(const persistence::store& rows,
                                          domain::time_us now,
                                          const domain::uuid& tenant,
                                          domain::partition_id partition,
                                          const std::string& transaction_id);

} // namespace queen::actors::browse
