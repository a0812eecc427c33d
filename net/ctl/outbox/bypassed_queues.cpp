#include "net/ctl/outbox/bypassed_queues.hpp"

#include <algorithm>

namespace queen::ctl::outbox {

void bypassed_queues::record(batch_result batch, clock::time_point now) {
  constexpr size_t names_max = 100;
  constexpr clock::duration pause_min = std::chrono::milliseconds{50};
  if (batch.repeating_queue && now >= next_bypass_ &&
      names_.size() < names_max) {
    names_.push_back(std::move(*batch.repeating_queue));
  } else if (!names_.empty()) {
    names_.clear();
    // The select has to skip the bypassed rows, so it can be slow.
    if (!batch.is_full)
      next_bypass_ = now + std::max(pause_min, batch.select_duration);
  }
}

} // namespace queen::ctl::outbox
