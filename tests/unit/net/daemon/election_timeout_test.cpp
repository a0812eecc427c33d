#include "net/daemon/election_timeout.hpp"

#include "tests/support/simulated_disk.hpp"

#include <catch2/catch.hpp>

namespace election_timeout_test {

using namespace queen;

TEST_CASE(
  "a node that lowers its election timeout waits for the previous one") {
  persistence::simulated_disk disk;
  REQUIRE(disk.make_directory("node"));
  std::string logged;
  const auto boot = [&](int64_t timeout_ms, bool is_new_node = false) {
    int64_t waited_ms = 0;
    const auto wait = [&](auto previous, auto reason) {
      logged = reason;
      waited_ms = previous.count();
    };
    REQUIRE(net::adopt_election_timeout(
      disk, "node", std::chrono::milliseconds{timeout_ms}, is_new_node, wait));
    return waited_ms;
  };
  CHECK(boot(1000) == 0);
  CHECK(disk.list("node")->empty());
  const bool is_new = GENERATE(false, true);
  CHECK(boot(400, is_new) == (is_new ? 0 : 1000));
  CHECK(boot(400) == 0);
  CHECK(boot(5000) == 0);
  CHECK(boot(1000) == 5000);
  CHECK_THAT(logged, Catch::Contains("was lowered"));
  CHECK(boot(1000) == 0);
  REQUIRE(persistence::replace_file(disk, "node", "ELECTION_TIMEOUT",
                                    "1000\n5000\n"));
  CHECK(boot(1000) == 60000);
  CHECK_THAT(logged, Catch::Contains("is corrupt"));
  CHECK(boot(1000) == 0);
}

} // namespace election_timeout_test
