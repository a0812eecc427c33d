// How a consumer group's limits appear in the states of its partitions.

#include "actors/flow/flow_holds.hpp"

#include <catch2/catch.hpp>

namespace flow_holds_test {

using namespace queen::domain;

namespace {

constexpr auto rate = hold_reason::rate_limit;
constexpr auto concurrency = hold_reason::concurrency_limit;
using state = std::pair<hold_reason, time_us>;

state shown(flow_usage group, const char* name,
            hold_reason reason = hold_reason::ready) {
  flow_reply view{true, flow_policy{.key_separator = "/"}, group};
  view.keys = {{"slow", {0, rate, 50}}, {"busy", {2, concurrency, 0}}};
  held_partition partition;
  partition.partition = name;
  partition.reason = reason;
  queen::actors::flow_holds{view}.apply(partition);
  return {partition.reason, partition.until};
}

} // namespace

TEST_CASE("flow holds: only ready partitions show the limit of their key") {
  CHECK(shown({}, "slow/1") == state{rate, 50});
  CHECK(shown({}, "busy") == state{concurrency, 0});
  CHECK(shown({}, "slower/1") == state{hold_reason::ready, 0});
  CHECK(shown({}, "slow/1", hold_reason::paused).first == hold_reason::paused);
}

TEST_CASE("flow holds: concurrency wins, then the rate that ends last") {
  CHECK(shown({0, rate, 20}, "other") == state{rate, 20});
  CHECK(shown({0, rate, 20}, "slow/1") == state{rate, 50});
  CHECK(shown({0, rate, 90}, "slow/1") == state{rate, 90});
  CHECK(shown({0, rate, 90}, "busy/1") == state{concurrency, 0});
  CHECK(shown({9, concurrency, 0}, "slow/1") == state{concurrency, 0});
}

} // namespace flow_holds_test
