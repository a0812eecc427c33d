// Where each outcome of a claim leaves its partition, and when a flow policy
// may choose among the candidates.

#include "actors/consumer_group/flow_startup.hpp"
#include "actors/consumer_group/wakeup_timer.hpp"

#include <catch2/catch.hpp>

namespace candidate_tracker_test {

using namespace queen;
using namespace queen::actors;
using ids = std::vector<domain::partition_id>;

/// Three candidates, of which the second is being claimed.
struct claiming {
  static constexpr domain::time_us now = 100;

  claiming() {
    partitions.forget_all();
    for (const auto id : {1U, 2U, 3U})
      partitions.appended(id, 1, 10 + id);
    partitions.begin_claim(2, 1, 1);
  }
  ids ready_after(const claim_outcome& outcome) {
    partitions.end_claim(2, 1, follow_up_after(outcome, now), now);
    ids out;
    for (const auto& [since, id] : partitions.ready())
      out.push_back(id);
    return out;
  }

  waiting_pops pops;
  candidate_tracker partitions{pops, 100};
};

TEST_CASE("candidates: each outcome gives the partition its place") {
  CHECK(claiming{}.ready_after(claims::granted{}) == ids{1, 3});
  CHECK(claiming{}.ready_after(claims::nothing_pending{}) == ids{1, 3});
  CHECK(claiming{}.ready_after(claims::pop_full{}) == ids{1, 2, 3});
  CHECK(claiming{}.ready_after(claims::needs_isolation{}) == ids{2, 1, 3});
  CHECK(claiming{}.ready_after(claims::claim_again{}) == ids{1, 3, 2});
  CHECK(claiming{}.ready_after(claims::read_failed{}) == ids{1, 3, 2});
}

TEST_CASE_METHOD(claiming, "candidates: a push during a claim ends no delay") {
  partitions.appended(2, 2, now);
  SECTION("of a delayed partition") {
    CHECK(ready_after(claims::not_before{500}) == ids{1, 3});
    CHECK(partitions.next_due() == 500);
  }
  SECTION("but keeps an empty one") {
    CHECK(ready_after(claims::nothing_pending{}) == ids{1, 3, 2});
  }
}

TEST_CASE_METHOD(claiming, "flow startup: a policy waits for the stored leases "
                           "and for the claims in flight") {
  flow_startup startup{partitions, pops};
  startup.start(std::make_unique<flow_control>(
                  domain::flow_policy{}, std::nullopt,
                  [](auto id) { return std::to_string(id); }, 100),
                {1});
  CHECK(startup.begin_slice());
  CHECK(!startup.begin_slice());
  startup.leases_counted();
  startup.end_slice();
  CHECK(startup.is_starting());
  startup.on_claims_ended(1);
  CHECK(!startup.is_starting());
  startup.end();
  CHECK(!partitions.scan().done());
}

TEST_CASE("wakeup timer: only an earlier time or an early alarm sets it") {
  wakeup_timer timer;
  CHECK(timer.arm(50, 10));
  CHECK(!timer.arm(0, 10));
  CHECK(!timer.arm(60, 10));
  CHECK(timer.arm(40, 10));
  timer.fired(40);
  CHECK(timer.arm(40, 39));
}

} // namespace candidate_tracker_test
