// Reads a KV row for a step, in one request with those of the worker's other
// slots.

#pragma once

#include "net/sdk/cpp/src/batch_link.hpp"

namespace queen::sdk {

/// Shared by the reads of one handler call.
struct read_budget {
  /// Until then, a read waits out an outage.
  steady::time_point deadline = {};
  bool met_outage = false;
};

/// `row` and those of `predicted` that could be read with it, or the response
/// that failed.
std::variant<row_cache, http::response>
load_rows(const batch_link& link, const row_id& row,
          const std::vector<row_id>& predicted, read_budget& budget);

} // namespace queen::sdk
