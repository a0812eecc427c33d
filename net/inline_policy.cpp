#include "net/inline_policy.hpp"

#include <algorithm>
#include <utility>

namespace queen::net {

using namespace std::chrono_literals;

namespace {

// After a round that met `round_max` the disk is slow, and for so long other
// threads wait for it.
constexpr auto pause_after_slow_round = 50ms;
// No client is read during a round. Past this mean the work is worth a second
// thread, or the disk holds up calls that need no sync.
constexpr auto mean_max = 1250us;
constexpr int rounds_a_mean = 16;
// Long beside the few rounds that it takes to find that out again.
constexpr auto pause_of_batches = 500ms;

} // namespace

size_t inline_policy::calls_max(time_point now) const {
  if (now < none_until_)
    return 0;
  return batches_ && now >= no_batches_until_ ? batch_max : 1;
}

inline_policy::next inline_policy::decide(size_t read, size_t open,
                                          time_point now) {
  const auto before = std::exchange(read_, 0);
  const auto most = calls_max(now);
  if (most == 0 || open > most || read > batch_max)
    return next::hand_over;
  // A client that is alone waits for nobody.
  if (most > 1 && read > before && std::max(read, batch_) > 1) {
    read_ = read;
    return next::read_on;
  }
  batch_ = std::min(read, most);
  return next::run;
}

void inline_policy::ran(time_point begun, time_point ended) {
  const auto took = ended - begun;
  if (took > round_max)
    none_until_ = ended + pause_after_slow_round;
  if (batch_ <= 1)
    return;
  mean_ += (std::min<duration>(took, round_max) - mean_) / rounds_a_mean;
  if (mean_ <= mean_max)
    return;
  no_batches_until_ = ended + pause_of_batches;
  mean_ = {};
}

} // namespace queen::net
