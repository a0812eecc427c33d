// The meta rows that tell how far messages have been removed from a queue. Each
// has the latest push time of any such message, and outlives the partitions, so
// that a seek can tell whether its range is complete.

#pragma once

#include "actors/domain/rows.hpp"

namespace queen::actors::removal_times {

inline std::string deleted_key(domain::queue_id queue) {
  return domain::key::meta("deleted_until_" + std::to_string(queue));
}

inline std::string cancelled_key(domain::queue_id queue) {
  return domain::key::meta("cancelled_until_" + std::to_string(queue));
}

} // namespace queen::actors::removal_times
