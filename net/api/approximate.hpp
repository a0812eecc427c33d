// Marks counts that are upper bounds because a consumer group's filter was not
// applied to every message. Exact counts omit the member.

#pragma once

#include "config/json/json_writer.hpp"

namespace queen::net {

inline json_writer& write_approximate(json_writer& out, bool approximate) {
  return approximate ? out.boolean("approximate", true) : out;
}

} // namespace queen::net
