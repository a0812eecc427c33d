#include "net/http/input_dates.hpp"

#include <catch2/catch.hpp>

#include <deque>
#include <random>

namespace input_dates_test {

using queen::net::input_dates;

namespace {

input_dates::time_point at_second(int second) {
  return input_dates::time_point{std::chrono::seconds{second}};
}

} // namespace

TEST_CASE("input follows the last read before the requests in flight") {
  input_dates dates{at_second(1)};
  const auto first = dates.on_read(at_second(2), 10, 0, false);
  CHECK(first.readable_at == at_second(2));
  CHECK(first.previous_read_at == at_second(1));
  CHECK(dates.on_read(at_second(3), 10, 0, true).previous_read_at ==
        at_second(1));
  CHECK(dates.on_read(at_second(9), 10, 0, false).previous_read_at ==
        at_second(3));
}

TEST_CASE("input that waits in a socket is dated by its arrival, or a little "
          "earlier") {
  constexpr size_t socket_bytes = 40, read_bytes_min = 4;
  // The bytes that a count has found, and those that arrive until they are
  // read.
  constexpr int early_max = 2 * (socket_bytes / read_bytes_min + 1);
  std::mt19937 random{GENERATE(range(1u, 40u))};
  const auto arrivals_max = 1 + random() % 30;
  input_dates dates{at_second(0)};
  std::deque<int> socket; // when each byte arrived
  for (int now = 1; now < 300; ++now) {
    for (auto n = random() % arrivals_max; n > 0; --n)
      if (socket.size() < socket_bytes)
        socket.push_back(now);
    const auto bytes = std::min(socket.size(), read_bytes_min + random() % 8);
    if (bytes == 0) {
      dates.on_drained();
    } else {
      const auto date =
        dates.on_read(at_second(now), bytes, socket.size() - bytes, true);
      REQUIRE(date.readable_at <= at_second(socket.front()));
      REQUIRE(date.readable_at >= at_second(now - early_max));
      socket.erase(socket.begin(), socket.begin() + static_cast<long>(bytes));
    }
    dates.on_pause(at_second(now));
  }
}

} // namespace input_dates_test
