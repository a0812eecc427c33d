#include "net/http/handshake_queue.hpp"

#include <catch2/catch.hpp>

#include <thread>
#include <vector>

namespace handshake_queue_test {

using queen::net::handshake_queue;

TEST_CASE("the newest handshake finishes early, and the oldest do not starve") {
  boost::asio::io_context io;
  handshake_queue queue{io};
  std::vector<int> finished;
  for (int client = 1; client <= 5; ++client)
    queue.start([&, client] {
      queue.resume([&, client] { finished.push_back(client); });
    });
  io.run();
  CHECK(finished == std::vector{5, 1, 4, 2, 3});
}

TEST_CASE("an expensive handshake ends its slice") {
  boost::asio::io_context io;
  handshake_queue queue{io};
  int started = 0;
  for (int client = 0; client < 3; ++client)
    queue.start([&] {
      ++started;
      std::this_thread::sleep_for(std::chrono::milliseconds{6}); // its cost
    });
  io.run_one();
  CHECK(started == 1);
  io.run();
  CHECK(started == 3);
}

} // namespace handshake_queue_test
