// Subscriptions without a source expire after a grace period.

#include "actors/consumer_group/subscriptions.hpp"
#include "actors/tenant_group/unused_subscriptions.hpp"
#include "tests/unit/actors/committed.hpp"

#include <set>

namespace unused_subscriptions_test {

using namespace queen;
using namespace queen::actors;

namespace {

struct fixture {
  test::committed rows;
  unused_subscriptions unused{rows.store()};
  std::set<std::string> needed;
  domain::time_us now = 1000 * test::second;

  explicit fixture(
    const std::vector<std::string>& names,
    domain::subscription_mode mode_of_b = domain::subscription_mode::all) {
    for (auto& name : names)
      for (auto group : {"a", "b"}) {
        domain::pop pop;
        pop.group = group;
        pop.mode =
          pop.group == "b" ? mode_of_b : domain::subscription_mode::all;
        rows.apply({domain::put_group{{}, first_subscription(pop, name, now)}},
                   now);
      }
  }
  std::vector<std::string> scan(int limit = 100) {
    std::vector<std::string> out;
    for (auto& expired : unused.scan(now, limit, [&](auto& subject) {
           return needed.contains(subject.name);
         }))
      out.push_back(expired.name);
    return out;
  }
};

using names = std::vector<std::string>;

} // namespace

TEST_CASE("an unused subscription expires after the grace period") {
  fixture state{{"here", "gone"}};
  state.needed = {"here"};
  CHECK(state.scan().empty()); // seen for the first time
  state.now += unused_subscriptions::grace_us - 1;
  CHECK(state.scan().empty());
  state.now += 1;
  CHECK(state.scan() == names{"gone"});
}

TEST_CASE("a subscription with a start position never expires") {
  fixture state{{"gone"},
                GENERATE(domain::subscription_mode::from_new,
                         domain::subscription_mode::timestamp)};
  CHECK(state.scan().empty());
  state.now += 100 * unused_subscriptions::grace_us;
  CHECK(state.scan().empty());
}

TEST_CASE("from format level 11 on, a subscription without a start position "
          "stays too") {
  fixture state{{"gone"}};
  state.unused.keep_all();
  CHECK(state.scan().empty());
  state.now += 100 * unused_subscriptions::grace_us;
  CHECK(state.scan().empty());
}

TEST_CASE("only a limited number of missing sources keep start positions") {
  fixture state{{"a", "b", "c"}, domain::subscription_mode::from_new};
  unused_subscriptions unused{state.rows.store(), 1};
  const auto scan = [&](domain::time_us now) {
    return unused.scan(now, 100,
                       [](auto& source) { return source.name == "a"; });
  };
  CHECK(scan(state.now).empty());
  const auto expired = scan(state.now + unused_subscriptions::grace_us);
  REQUIRE(expired.size() == 1);
  CHECK(expired[0].name == "c");
}

TEST_CASE("a use restarts the grace period") {
  fixture state{{"gone"}};
  CHECK(state.scan().empty());
  state.now += unused_subscriptions::grace_us;
  state.needed = {"gone"};
  CHECK(state.scan().empty());
  state.needed = {};
  CHECK(state.scan().empty());
  state.now += unused_subscriptions::grace_us;
  CHECK(state.scan() == names{"gone"});
}

TEST_CASE("subscriptions are scanned in slices") {
  fixture state{{"1", "2", "3"}};
  CHECK(state.scan(2).empty());
  CHECK_FALSE(state.unused.at_start());
  CHECK(state.scan(2).empty());
  CHECK(state.unused.at_start());
  state.now += unused_subscriptions::grace_us;
  CHECK(state.scan(2) == names{"1", "2"});
  CHECK(state.scan(2) == names{"3"});
}

} // namespace unused_subscriptions_test
