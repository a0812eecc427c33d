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

/// The row, or the response that failed.
std::variant<stored_row, http::response>
load_row(const batch_link& link, const row_id& row, read_budget& budget);

} // namespace queen::sdk
