// A lease's read of a partition, as plain values.

#pragma once

#include "actors/domain/rows.hpp"

namespace queen::actors {

struct batch_request {
  domain::offset_t from = 0;
  domain::offset_t undelivered_from =
    0; // the first offset not yet delivered to the group
  uint32_t messages = 0;
  uint64_t bytes = UINT64_MAX; // no further block is read after this many
  bool newest_only = false;    // conflation
  domain::queue_options options;
  domain::time_us now = 0;
  /// Consecutive stored blocks that a block_loader has read for this request.
  std::vector<domain::block_ptr> loaded = {};
};

/// The deliverable messages from the requested offset on, in whole blocks.
struct batch_read {
  domain::offset_t log_start = 0;
  domain::offset_t deliverable_end = 0; // takes delays into account
  domain::time_us retry_at = 0;         // when a delay ends; 0 if there is none
  std::vector<domain::block_ptr> blocks; // cover [from, ...), oldest first
  std::string unstored_name = {};        // of a partition that is only planned
};

} // namespace queen::actors
