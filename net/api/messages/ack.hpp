// Reads acks, for the ack and transaction routes.

#pragma once

#include "actors/domain/replies.hpp"
#include "net/api/fields.hpp"

namespace queen::net {

/// Appends one ack to `acks`, and sets `problem` if it is invalid. `group` is
/// the default consumer group.
void read_ack(json_value item, const json_path& path, std::string_view group,
              const limits& bounds, std::vector<domain::ack_item>& acks,
              field_problem& problem);

} // namespace queen::net
