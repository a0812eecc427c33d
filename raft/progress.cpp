#include "raft/progress.hpp"

#include <algorithm>

namespace queen::raft {

size_t progress::bytes_in_flight() const {
  size_t bytes = 0;
  for (const auto& append : in_flight_)
    bytes += append.bytes;
  return bytes;
}

void progress::sent(index_t last, size_t bytes) {
  space.spend(bytes);
  if (!replicating()) {
    probe_sent_ = true;
    return;
  }
  if (last < next_)
    return; // a heartbeat takes no room in the window
  next_ = last + 1;
  in_flight_.push_back({last, bytes});
}

void progress::accepted(index_t index) {
  match_ = std::max(match_, index);
  while (!in_flight_.empty() && in_flight_.front().last <= match_)
    in_flight_.pop_front();
  // An answer to something older says nothing of the place that is probed.
  if (match_ + 1 < next_ && !replicating())
    return;
  next_ = std::max(next_, match_ + 1);
  phase_ = phase::replicating;
  wants_after = match_;
  disk.retry();
}

bool progress::refused(index_t before_index, index_t hint) {
  // What is known to match stays so: the refusal is older than that.
  if (before_index <= match_ || lacking())
    return false;
  if (!replicating() && before_index != next_ - 1)
    return false;
  probe(std::max(match_ + 1, std::min(before_index, hint)));
  return true;
}

void progress::forgot(index_t next) {
  match_ = 0;
  probe(next);
}

void progress::skip_to(index_t next) {
  if (lacking())
    next_ = next;
  else
    probe(next);
}

void progress::probe(index_t next) {
  next_ = next;
  phase_ = phase::probing;
  probe_sent_ = false;
  in_flight_.clear();
}

} // namespace queen::raft
