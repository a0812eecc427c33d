#include "net/ctl/time_format.hpp"

#include <fmt/format.h>

#include <array>
#include <cmath>

namespace queen::ctl {

std::string format_duration(double seconds) {
  if (seconds < 0)
    return "0s";
  if (seconds < 1)
    return seconds == 0 ? "0s"
                        : fmt::format("{}ms", std::lround(seconds * 1000));
  auto remaining_s = static_cast<int64_t>(seconds);
  struct part {
    int64_t seconds;
    char name;
  };
  constexpr std::array parts{part{86400, 'd'}, part{3600, 'h'}, part{60, 'm'},
                             part{1, 's'}};
  std::string out;
  int units_used = 0;
  for (auto& component : parts) {
    auto count = remaining_s / component.seconds;
    remaining_s %= component.seconds;
    if (units_used > 0)
      ++units_used; // only adjacent units: "1h", not "1h5s"
    if (count > 0) {
      out += fmt::format("{}{}", count, component.name);
      units_used = std::max(units_used, 1);
    }
    if (units_used >= 2)
      break;
  }
  return out;
}

time_us wall_clock() {
  using namespace std::chrono;
  return duration_cast<microseconds>(system_clock::now().time_since_epoch())
    .count();
}

} // namespace queen::ctl
