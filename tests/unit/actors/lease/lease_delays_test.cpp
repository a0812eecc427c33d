// Retry delays and the delivery limit.

#include "tests/unit/actors/lease/leased_group.hpp"

namespace lease_delays_test {

using namespace queen;
using namespace queen::domain;
using namespace queen::test;

// -- delays -------------------------------------------------------------------

TEST_CASE("delay: a failed message waits for the queue's retryDelay, a retry "
          "does not") {
  group g;
  g.options.retry_delay = 1500;
  g.claim(first_lease, 3);
  g.plain("m0", failed, first_lease);
  CHECK(g.state.busy_until(g.options, g.now) == start + 1500000);
  g.options.retry_delay = 1000; // what waits already has the shorter one
  CHECK(g.state.busy_until(g.options, g.now) == start + 1000000);
  g.options.retry_delay = 5000; // and no longer one
  CHECK(g.state.busy_until(g.options, g.now) == start + 1500000);
  g.now += 1500000;
  CHECK(g.claim(second_lease, 3) == 2);
  g.plain("m0", retry, second_lease);
  CHECK(g.state.busy_until(g.options, g.now) == 0);
}

TEST_CASE(
  "delay: an ack's own delay replaces the queue's, and the longest wins") {
  group g;
  g.options.retry_delay = 5000;
  g.claim(first_lease, 4);
  auto delayed = [](const std::string& id, ack_status status, uint32_t ms) {
    auto out = group::ack(id, status, first_lease);
    out.delay_ms = ms;
    return out;
  };
  g.acks(request_kind::ack,
         {group::ack("m0", completed, first_lease), delayed("m1", retry, 300),
          delayed("m2", failed, 700), delayed("m3", failed, 0)});
  CHECK(g.state.busy_until(g.options, g.now) == start + 700000);
  g.options.retry_delay = 1;
  CHECK(g.state.busy_until(g.options, g.now) == start + 700000);
  g.apply(g.state.prepare_move(0).effects); // a seek ends it
  CHECK(g.state.busy_until(g.options, g.now) == 0);
}

TEST_CASE("delay: a dead-lettered message delays nothing") {
  group g;
  g.options.retry_delay = 5000;
  g.options.retry_limit = 0;
  g.claim(first_lease, 3);
  CHECK(g.plain("m0", failed, first_lease).dlq);
  CHECK(g.state.busy_until(g.options, g.now) == 0);
}

// -- delivery limit -----------------------------------------------------------

TEST_CASE("delivery limit: a poison message is dead-lettered and the rest of "
          "its batch is delivered") {
  group g;
  g.options.delivery_limit = 2;
  auto dead_lettered = [&] {
    auto effects = g.state.dead_letter_exhausted(g.options, uuid_of(7));
    g.apply(effects);
    return !effects.empty();
  };
  auto batch = [&] {
    auto& row = *g.state.row();
    return row.batch_end - row.batch_start;
  };
  g.claim(first_lease, 3);
  CHECK(batch() == 3);
  g.now += 60 * second;
  CHECK_FALSE(dead_lettered());
  g.claim(second_lease, 3);
  CHECK(batch() == 1); // isolated from the rest of the batch
  g.now += 60 * second;
  CHECK(dead_lettered());
  CHECK(g.dead_letters() == 1);
  CHECK(std::get<file_dead_letter>(g.last[0]).error == "delivery limit");
  CHECK(g.cursor() == 1);
  CHECK_FALSE(g.leased());
  g.claim(first_lease, 3);
  CHECK(batch() == 1); // until the end of the batch that expired
  CHECK(g.state.row()->expired == 0);
}

TEST_CASE("delivery limit: a lease with any ack does not count") {
  group g;
  g.options.delivery_limit = 1;
  g.claim(first_lease, 3);
  g.plain("m0", retry, first_lease);
  CHECK(g.state.dead_letter_exhausted(g.options, uuid_of(7)).empty());
  g.claim(second_lease, 3);
  g.plain("m0", completed, second_lease);
  g.now += 60 * second; // the lease expires
  CHECK(g.state.dead_letter_exhausted(g.options, uuid_of(7)).empty());
  g.options.delivery_limit = 0;
  g.claim(first_lease, 3);
  g.now += 60 * second;
  CHECK(g.state.dead_letter_exhausted(g.options, uuid_of(7)).empty());
  CHECK(g.state.row()->expired == 0);
}

} // namespace lease_delays_test
