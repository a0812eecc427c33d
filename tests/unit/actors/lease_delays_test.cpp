// What an ack holds back, and which messages are given up for their workers.

#include "tests/unit/actors/leased_group.hpp"

using namespace queen;
using namespace queen::domain;
using namespace queen::test;

// -- delays -------------------------------------------------------------------

TEST_CASE(
  "delay: what failed waits for the queue's retryDelay, a retry does not") {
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

TEST_CASE("delay: an ack's own takes the place of the queue's, the longest "
          "counts") {
  group g;
  g.options.retry_delay = 5000;
  g.claim(first_lease, 4);
  auto delayed = [](const std::string& id, ack_status status, uint32_t ms) {
    auto out = group::ack(id, status, first_lease);
    out.delay_ms = ms;
    return out;
  };
  g.acks(call_kind::ack, {delayed("m1", retry, 300), delayed("m2", failed, 700),
                          delayed("m3", failed, 0)});
  CHECK(g.state.busy_until(g.options, g.now) == start + 700000);
  g.options.retry_delay = 1;
  CHECK(g.state.busy_until(g.options, g.now) == start + 700000);
  g.take(g.state.judge_move(0).effects); // a seek ends it
  CHECK(g.state.busy_until(g.options, g.now) == 0);
}

TEST_CASE("delay: what is given up holds nothing back") {
  group g;
  g.options.retry_delay = 5000;
  g.options.retry_limit = 0;
  g.claim(first_lease, 3);
  CHECK(g.plain("m0", failed, first_lease).dlq);
  CHECK(g.state.busy_until(g.options, g.now) == 0);
}

// -- delivery limit -----------------------------------------------------------

TEST_CASE("delivery limit: a message that ends its workers is given up, its "
          "batch goes on") {
  group g;
  g.options.delivery_limit = 2;
  auto given_up = [&] {
    auto effects = g.state.give_up(g.options, uuid_of(7));
    g.take(effects);
    return !effects.empty();
  };
  auto batch = [&] {
    auto& row = *g.state.row();
    return row.batch_end - row.batch_start;
  };
  g.claim(first_lease, 3);
  CHECK(batch() == 3);
  g.now += 60 * second;
  CHECK_FALSE(given_up());
  g.claim(second_lease, 3);
  CHECK(batch() == 1); // the innocent ones are not with it
  g.now += 60 * second;
  CHECK(given_up());
  CHECK(g.dead_letters() == 1);
  CHECK(std::get<file_dead_letter>(g.last[0]).error == "delivery limit");
  CHECK(g.cursor() == 1);
  CHECK_FALSE(g.leased());
  g.claim(first_lease, 3);
  CHECK(batch() == 1); // until the end of the batch that expired
  CHECK(g.state.row()->expired == 0);
}

TEST_CASE("delivery limit: an ack of any kind is no such end") {
  group g;
  g.options.delivery_limit = 1;
  g.claim(first_lease, 3);
  g.plain("m0", retry, first_lease);
  CHECK(g.state.give_up(g.options, uuid_of(7)).empty());
  g.claim(second_lease, 3);
  g.plain("m0", completed, second_lease);
  g.now += 60 * second; // the rest of the batch ran out
  CHECK(g.state.give_up(g.options, uuid_of(7)).empty());
  g.options.delivery_limit = 0;
  g.claim(first_lease, 3);
  g.now += 60 * second;
  CHECK(g.state.give_up(g.options, uuid_of(7)).empty());
  CHECK(g.state.row()->expired == 0);
}
