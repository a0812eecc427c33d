#include "net/ctl/outbox/unseen_rows.hpp"

namespace queen::ctl::outbox {

bool unseen_rows_detector::observe(client::json_view status,
                                   const table_statistics& own) {
  auto time = status["updatedAt"].string();
  const bool is_new_status = std::exchange(status_time_, time) != time;
  if (own.oldest_uid.empty() || own.oldest_uid != first_sight_.oldest_uid) {
    first_sight_ = own;
    status_changes_ = 0;
    return false;
  }
  // The first new status may have been measured before the row committed.
  if (!is_new_status || ++status_changes_ < 2)
    return false;
  auto age =
    seconds_in(status[status["unseenRows"].is_null() ? "oldestAgeSeconds"
                                                     : "ownOldestAgeSeconds"]);
  return age && *age < first_sight_.oldest_age_seconds;
}

} // namespace queen::ctl::outbox
