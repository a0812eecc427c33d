// Reads acks, for the ack and transaction routes.

#pragma once

#include "actors/domain/replies.hpp"
#include "net/api/fields.hpp"

namespace queen::net {

/// Appends one ack to `acks`, and sets `problem` if it is invalid. `group` is
/// the default consumer group.
void read_ack(json_value item, const json_path& path, std::string_view group,
              format_level level, const limits& bounds,
              std::vector<domain::ack_item>& acks, field_problem& problem);

/// Whether the ack counts as `failed` only because its status is misspelled.
bool has_unknown_status(json_value ack);

} // namespace queen::net
