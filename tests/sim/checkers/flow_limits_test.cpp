#include "tests/sim/checkers/flow_limits.hpp"

#include <catch2/catch.hpp>

namespace flow_limits_test {

using namespace queen::sim;
using enum flow_event::kind;

namespace {

/// Every event is decided under the one policy.
flow_history under(const flow_rules& policy, std::vector<flow_event> events) {
  for (auto& event : events)
    event.first_policy = event.last_policy = 1;
  return {{{}, policy}, std::move(events)};
}

flow_event delivery(std::string partition, int64_t stamp, int64_t messages) {
  return {grant, std::move(partition), stamp, 0, messages};
}

} // namespace

TEST_CASE("a slot is free once its lease has ended or expired") {
  auto allowed = [](std::vector<flow_event> events) {
    return check_concurrency(under({.group = {1}}, std::move(events))).empty();
  };
  const flow_event first{grant, "a", 0, 10};
  CHECK_FALSE(allowed({first, {grant, "b", 9, 19}}));
  CHECK(allowed({first, {grant, "b", 10, 20}}));
  CHECK(allowed({first, {end, "a", 5}, {grant, "b", 5, 15}}));
  CHECK(allowed({first, delivery("b", 5, 1)}));
  CHECK_FALSE(allowed({first, {renewal, "a", 9, 19}, {grant, "b", 10, 20}}));
  CHECK_FALSE(allowed({first, {grant, "b", 10, 20}, {renewal, "a", 9, 19}}));
}

TEST_CASE("each key has its own concurrency, which a named key overrides") {
  const flow_rules policy{
    .separator = "/", .per_key = {1}, .keys = {{"big", {2}}, {"plain", {}}}};
  auto allowed = [&](const char* one, const char* other) {
    return check_concurrency(
             under(policy, {{grant, one, 0, 10}, {grant, other, 1, 11}}))
      .empty();
  };
  CHECK(allowed("a/1", "b/1"));
  CHECK(allowed("big/1", "big/2"));
  CHECK_FALSE(allowed("a/1", "a/2"));
  CHECK_FALSE(allowed("plain/1", "plain/2"));
}

TEST_CASE("a pop that was sent before a policy was confirmed may ignore it") {
  auto history = under({.group = {1, {1, 1000, 1}}},
                       {{grant, "a", 0, 10, 1}, {grant, "b", 1, 11, 1}});
  CHECK_FALSE(check_concurrency(history).empty());
  CHECK_FALSE(check_rate(history).empty());
  history.events[1].first_policy = 0;
  CHECK(check_concurrency(history).empty());
  CHECK(check_rate(history).empty());
}

TEST_CASE("no interval has more messages than the burst and the rate allow") {
  auto allowed = [](std::vector<flow_event> events) {
    const flow_rules policy{.separator = "/", .per_key = {0, {2, 1000, 3}}};
    return check_rate(under(policy, std::move(events))).empty();
  };
  CHECK(allowed({delivery("a/1", 0, 3), delivery("a/2", second, 2)}));
  CHECK(allowed({delivery("a/1", 0, 3), delivery("b/1", 0, 3)}));
  CHECK_FALSE(allowed({delivery("a/1", 0, 4)}));
  CHECK_FALSE(allowed({delivery("a/1", 0, 3), delivery("a/2", second - 1, 2)}));
  // An idle period saves no more than the burst.
  CHECK_FALSE(allowed({delivery("a/1", 0, 1), delivery("a/1", 9 * second, 3),
                       delivery("a/2", 9 * second, 1)}));
}

TEST_CASE("a policy that keeps a rate does not refill its bucket") {
  const rate_bound rate{1, 1000, 1};
  auto history =
    under({.group = {0, rate}}, {delivery("a", 0, 1), delivery("a", 1, 1)});
  history.policies.push_back({.group = {5, rate}});
  history.events[1].first_policy = history.events[1].last_policy = 2;
  CHECK_FALSE(check_rate(history).empty());
  history.policies.back().group.rate.messages = 2;
  CHECK(check_rate(history).empty());
}

} // namespace flow_limits_test
