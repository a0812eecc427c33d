// How long a backup waits on a node that has no leader.

#include "actors/node/backup/backup_actor.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/world.hpp"

#include <catch2/catch.hpp>

namespace leaderless_backup_test {

using namespace queen;
using namespace queen::sim;

namespace {

using backup_outcome = std::optional<result<actors::backup_report>>;

/// The outcome is empty while the backup runs.
std::shared_ptr<const backup_outcome> start_backup(machine& host,
                                                   std::string destination) {
  auto outcome = std::make_shared<backup_outcome>();
  actors::backup_request request;
  request.destination = std::move(destination);
  request.on_done = [outcome](result<actors::backup_report> response) {
    outcome->emplace(std::move(response));
  };
  host.node()->back_up(std::move(request));
  return outcome;
}

/// Empty if the backup is running or has succeeded.
std::optional<errc> error_of(const backup_outcome& outcome) {
  if (!outcome || *outcome)
    return std::nullopt;
  return outcome->reason().code;
}

} // namespace

TEST_CASE("a backup waits 30 seconds for a leader, and no longer") {
  world::options options;
  options.seed = GENERATE(1, 2, 3);
  options.nodes = 3;
  world cluster{options};
  const auto advance = [&](int64_t duration_us) {
    cluster.run_until(cluster.now_us() + duration_us);
  };
  cluster.run_until_whole(30 * second);
  cluster.switch_off(2);
  cluster.switch_off(3);
  advance(5 * second); // outlasts a leader's lease

  const auto first = start_backup(cluster.at_node(1), "backup/first");
  advance(29 * second);
  CHECK_FALSE(first->has_value());
  advance(2 * second);
  CHECK(error_of(*first) == errc::timeout);

  const auto retry = start_backup(cluster.at_node(1), "backup/retry");
  advance(10 * second);
  cluster.switch_on(2);
  advance(20 * second);
  CHECK(retry->has_value());
  CHECK_FALSE(error_of(*retry).has_value());
  CHECK(cluster.complaints_so_far() == complaints{});
}

} // namespace leaderless_backup_test
