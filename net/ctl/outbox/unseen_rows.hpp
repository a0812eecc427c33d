// Tells a waiting copy that the active relay reads another database, such as a
// former primary with the same id. It uses no I/O and compares no clocks.

#pragma once

#include "net/ctl/outbox/status.hpp"

namespace queen::ctl::outbox {

class unseen_rows_detector {
public:
  /// `own` must have been read after `status`, which is the active relay's.
  /// Returns true for each new status that should have included our oldest row
  /// and does not.
  bool observe(client::json_view status, const table_statistics& own);

private:
  table_statistics first_sight_;
  std::string status_time_;
  unsigned status_changes_ = 0;
};

} // namespace queen::ctl::outbox
