// A hint from a request's steps to its pop.

#pragma once

#include "actors/domain/ids.hpp"

#include <string>

namespace queen::actors {

/// A step has ended the partition's lease. Its entry is proposed, but may not
/// have applied yet.
struct released_partition {
  domain::partition_id partition = 0;
  std::string group;
  domain::offset_t cursor = 0;
  domain::uuid lease = {};
  bool refilled = false; // the step has also pushed to it
};

} // namespace queen::actors
