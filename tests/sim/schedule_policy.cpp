#include "tests/sim/schedule_policy.hpp"

#include <algorithm>

namespace queen::sim {

namespace {

// The chance of finding a race falls with the length of a schedule, so the
// priorities are drawn again after this many turns.
constexpr uint64_t turns_per_schedule = 200;
constexpr uint64_t starved_per_schedule = 2;

} // namespace

schedule_policy::schedule_policy(uint64_t seed) : random_(seed) {
  for (auto& lane : lanes_)
    lane.turn_us =
      random_() % 2 == 0 ? 0 : std::min<int64_t>(1000, draw_duration(1, 13));
}

int64_t schedule_policy::draw_duration(int64_t least, uint64_t doublings) {
  const auto low = static_cast<uint64_t>(least) << random_() % doublings;
  return static_cast<int64_t>(low + random_() % low);
}

uint64_t schedule_policy::priority_of(uint64_t actor) const {
  const auto mixed = (actor ^ salt_) * 0x9e3779b97f4a7c15;
  return (mixed ^ mixed >> 32) * 0xd6e8feb86659fd93;
}

// Time is frozen while any actor is ready, so the lowest priority would
// still outrun every disk. A starved actor therefore waits for a few commits.
int64_t schedule_policy::start_of_turn(size_t lane, int64_t now_us) {
  if (!modes_.priorities)
    return now_us;
  if (turns_++ % turns_per_schedule == 0)
    salt_ = random_();
  if (random_() % turns_per_schedule < starved_per_schedule)
    return now_us + draw_duration(500, 5);
  auto& speed = lanes_[lane % lanes_.size()];
  const auto start = std::max(now_us, speed.free_at);
  speed.free_at = start + speed.turn_us;
  return start;
}

int64_t schedule_policy::suspension_us() {
  if (modes_.switch_one_in == 0 || random_() % modes_.switch_one_in != 0)
    return 0;
  return draw_duration(250, 5);
}

} // namespace queen::sim
