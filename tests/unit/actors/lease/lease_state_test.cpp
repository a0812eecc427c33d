// The rules of acks and leases, and how an ack in a transaction finds its
// lease.

#include "tests/unit/actors/lease/leased_group.hpp"

namespace lease_state_test {

using namespace queen;
using namespace queen::domain;
using namespace queen::test;
using queen::actors::lease_state;

TEST_CASE("a lease of an earlier leader keeps others out a little longer") {
  domain::cursor_record row;
  row.lease_id.bytes[0] = 1;
  row.batch_end = 1;
  row.expires_at = 1000;
  lease_state lease{{1, 1, "g"}, row, 50};
  CHECK(lease.busy_until({}, 999) == 1050);
  CHECK(lease.busy_until({}, 1049) == 1050);
  CHECK(lease.busy_until({}, 1050) == 0);
  lease.applied(row); // this leader has logged it since
  CHECK(lease.busy_until({}, 1000) == 0);
}

TEST_CASE(
  "lease: completed moves the cursor; the last message ends the lease") {
  group g;
  g.claim(first_lease, 3);
  CHECK(g.state.busy_until(g.options, g.now) == start + 60 * second);
  auto one = g.through("m1", first_lease);
  CHECK(one.success);
  CHECK_FALSE(one.lease_released);
  CHECK(g.cursor() == 2);
  CHECK(g.leased());
  auto last = g.plain("m2", completed, first_lease);
  CHECK(last.success);
  CHECK(last.lease_released);
  CHECK(g.cursor() == 3);
  CHECK_FALSE(g.leased());
  CHECK(g.state.busy_until(g.options, g.now) == 0);
}

TEST_CASE("lease: failed spends an attempt, and is redelivered from there") {
  group g;
  g.options.retry_limit = 2;
  g.claim(first_lease, 3);
  auto got =
    g.acks(request_kind::ack, {group::ack("m0", completed, first_lease),
                               group::ack("m1", failed, first_lease)});
  CHECK(got.acks[1].success);
  CHECK(got.acks[1].lease_released);
  CHECK_FALSE(got.acks[1].dlq);
  CHECK(g.cursor() == 1);
  CHECK(g.state.row()->retries == 1);
  CHECK(g.claim(second_lease, 3) == 2); // deliveryAttempt
}

TEST_CASE("lease: failed beyond retryLimit is filed and passed") {
  group g;
  g.options.retry_limit = 0; // the first
  g.claim(first_lease, 3);
  auto got = g.plain("m0", failed, first_lease);
  CHECK(got.dlq);
  CHECK(g.dead_letters() == 1);
  CHECK(g.cursor() == 1);
  // Without a dead letter queue it is dropped, and passed all the same.
  group drops;
  drops.options.retry_limit = 0;
  drops.options.dead_letter_queue = false;
  drops.options.dlq_after_max_retries = false;
  drops.claim(first_lease, 3);
  CHECK_FALSE(drops.plain("m0", failed, first_lease).dlq);
  CHECK(drops.dead_letters() == 0);
  CHECK(drops.cursor() == 1);
}

TEST_CASE("lease: retry releases and spends nothing") {
  group g;
  g.claim(first_lease, 3);
  CHECK(g.plain("m0", retry, first_lease).lease_released);
  CHECK(g.cursor() == 0);
  CHECK(g.state.row()->retries == 0);
  CHECK(g.claim(second_lease, 3) == 2);
}

TEST_CASE("lease: dlq files now and passes it") {
  group g;
  g.claim(first_lease, 3);
  auto got = g.plain("m0", dlq, first_lease);
  CHECK(got.success);
  CHECK(got.dlq);
  CHECK(g.dead_letters() == 1);
  CHECK(g.cursor() == 1);
  CHECK_FALSE(g.leased());
}

TEST_CASE("lease: a call's cursor stops at the lowest that comes back") {
  group g;
  g.claim(first_lease, 5);
  auto got =
    g.acks(request_kind::ack, {group::ack("m4", completed, first_lease),
                               group::ack("m1", completed, first_lease),
                               group::ack("m2", retry, first_lease),
                               group::ack("m0", dlq, first_lease)});
  CHECK(g.cursor() == 2);
  CHECK(got.acks[3].dlq);
  CHECK(g.claim(second_lease, 5) == 2); // m4 is delivered again
}

TEST_CASE("lease: at one offset dlq beats failed beats retry") {
  group g;
  g.claim(first_lease, 2);
  g.acks(request_kind::ack, {group::ack("m0", retry, first_lease),
                             group::ack("m0", failed, first_lease),
                             group::ack("m0", dlq, first_lease)});
  CHECK(g.dead_letters() == 1);
  CHECK(g.cursor() == 1);
  group h;
  h.claim(first_lease, 2);
  h.acks(request_kind::ack, {group::ack("m0", failed, first_lease),
                             group::ack("m0", retry, first_lease)});
  CHECK(h.state.row()->retries == 1);
  CHECK(h.cursor() == 0);
}

TEST_CASE("lease: the retry counter starts again when a batch completes") {
  group g;
  g.claim(first_lease, 2);
  g.plain("m0", failed, first_lease);
  CHECK(g.state.row()->retries == 1);
  g.claim(second_lease, 2);
  g.through("m1", second_lease);
  CHECK(g.state.row()->retries == 0);
}

TEST_CASE("lease: retries are counted for the message that failed") {
  group g;
  g.options.retry_limit = 1;
  g.claim(first_lease, 3);
  g.plain("m0", failed, first_lease);
  g.claim(second_lease, 3);
  // m0 is passed, so m1 has not failed yet.
  auto got =
    g.acks(request_kind::ack, {group::ack("m0", completed, second_lease),
                               group::ack("m1", failed, second_lease)});
  CHECK_FALSE(got.acks[1].dlq);
  CHECK(g.state.row()->retries == 1);
  g.claim(first_lease, 3);
  CHECK(g.plain("m1", retry, first_lease).lease_released);
  CHECK(g.state.row()->retries == 1); // nothing spent, nothing forgiven
  g.claim(second_lease, 3);
  CHECK(g.plain("m1", failed, second_lease).dlq);
  CHECK(g.state.row()->retries == 0);
}

TEST_CASE("lease: a lease that is not the live one moves nothing") {
  group g;
  g.claim(first_lease, 3);
  auto got = g.plain("m0", completed, second_lease);
  CHECK_FALSE(got.success);
  CHECK(got.error == "invalid or expired lease");
  CHECK(g.cursor() == 0);
  g.now += 60 * second; // expired
  CHECK(g.plain("m0", completed, first_lease).error ==
        "invalid or expired lease");
  CHECK(g.cursor() == 0);
  // Without a lease it works, also after the expiry.
  CHECK(g.plain("m0", completed, {}).success);
  CHECK(g.cursor() == 1);
}

TEST_CASE("lease: expiry frees the batch and spends no retry") {
  group g;
  g.claim(first_lease, 3);
  g.now += 60 * second - 1;
  CHECK(g.state.busy_until(g.options, g.now) != 0);
  g.now += 1;
  CHECK(g.state.busy_until(g.options, g.now) == 0);
  CHECK(g.claim(second_lease, 3) == 2);
  CHECK(g.state.row()->retries == 0);
  CHECK(g.plain("m0", completed, first_lease).error ==
        "invalid or expired lease");
  CHECK(g.plain("m0", completed, second_lease).success);
}

TEST_CASE("lease: a repeated completed ack is a no-op, others are refused") {
  group g;
  g.claim(first_lease, 2);
  g.plain("m0", completed, first_lease);
  auto again = g.plain("m0", completed, first_lease);
  CHECK(again.success);
  CHECK(again.noop);
  CHECK(g.plain("m0", completed, {}).noop);
  for (auto status : {failed, retry, dlq}) {
    auto got = g.plain("m0", status, {});
    CHECK_FALSE(got.success);
    CHECK(got.error.find("already committed") != std::string::npos);
  }
  CHECK(g.cursor() == 1);
  CHECK(g.leased());
}

TEST_CASE("lease: the ack that released its lease is known for ever") {
  group g;
  g.claim(first_lease, 2);
  g.through("m1", first_lease);
  g.stored.recognised = 10; // the window has gone by
  CHECK(g.plain("m1", completed, first_lease).noop);
  auto unknown = g.plain("m0", completed, {});
  CHECK_FALSE(unknown.success);
  CHECK(unknown.error.find("unresolvable") != std::string::npos);
}

TEST_CASE("lease: a message that was brought back is not completed late") {
  group g;
  g.claim(first_lease, 1);
  g.plain("m0", GENERATE(failed, retry), first_lease);
  auto late = g.plain("m0", completed, first_lease);
  CHECK_FALSE(late.success);
  CHECK(late.error == "invalid or expired lease");
  CHECK(g.cursor() == 0);
}

TEST_CASE("lease: an id that is not found leaves the lease alone") {
  group g;
  g.claim(first_lease, 2);
  auto got = g.plain("nothing", completed, first_lease);
  CHECK_FALSE(got.success);
  CHECK(got.error.find("unresolvable") != std::string::npos);
  CHECK(g.leased());
  // A message behind the batch is none of the lease's.
  CHECK_FALSE(g.plain("m5", completed, first_lease).success);
  CHECK(g.cursor() == 0);
}

TEST_CASE("lease: a group without a cursor has nothing to ack") {
  group g;
  CHECK_FALSE(g.plain("m0", completed, {}).success);
  CHECK(g.step("m0", completed, {}) == abort_reason::rejected_ack);
}

TEST_CASE("lease: autoAck commits at delivery") {
  group g;
  CHECK(g.claim(uuid{}, 3, true) == 1);
  CHECK(g.cursor() == 3);
  CHECK_FALSE(g.leased());
}

// -- on the transaction route -------------------------------------------------

TEST_CASE("step: a fence that does not hold refuses the call") {
  group g;
  g.claim(first_lease, 2);
  CHECK(g.step("m0", completed, second_lease) == abort_reason::rejected_ack);
  CHECK(g.step("m5", completed, first_lease) == abort_reason::rejected_ack);
  CHECK(g.step("nothing", completed, first_lease) ==
        abort_reason::rejected_ack);
  CHECK(g.step("m0", completed, first_lease) == abort_reason::none);
  // Done, and the lease still covers m1: a no-op.
  CHECK(g.step("m0", completed, first_lease) == abort_reason::none);
  CHECK(g.cursor() == 1);
  CHECK(g.step("m1", completed, first_lease) == abort_reason::none);
  // The lease is released: the same ack again is refused.
  CHECK(g.step("m1", completed, first_lease) == abort_reason::rejected_ack);
}

TEST_CASE("step: an ack whose lease ran out is refused") {
  group g;
  g.claim(first_lease, 2);
  g.now += 60 * second;
  CHECK(g.step("m0", completed, first_lease) == abort_reason::rejected_ack);
  CHECK(g.cursor() == 0);
}

TEST_CASE("step: requiredLeases fence an ack that names none of its own") {
  group g;
  g.claim(first_lease, 2);
  CHECK(g.step("m0", completed, {}, {text(second_lease)}) ==
        abort_reason::rejected_ack);
  CHECK(g.step("m0", completed, {}, {text(second_lease), text(first_lease)}) ==
        abort_reason::none);
  // Its own comes first: a good list does not help a bad lease.
  CHECK(g.step("m1", completed, second_lease, {text(first_lease)}) ==
        abort_reason::rejected_ack);
}

TEST_CASE("step: one lease is found among very many that are required") {
  group g;
  g.claim(first_lease, 2);
  std::vector<std::string> many;
  for (uint8_t n = 200; n > 100; --n)
    many.push_back(text(uuid_of(n)));
  many.push_back("no uuid");
  CHECK(g.step("m0", completed, {}, many) == abort_reason::rejected_ack);
  auto shouted = text(first_lease);
  std::transform(shouted.begin(), shouted.end(), shouted.begin(), ::toupper);
  many.push_back(shouted);
  CHECK(g.step("m0", completed, {}, many) == abort_reason::none);
}

TEST_CASE("step: an ack with no lease is not checked and moves the cursor") {
  group g;
  g.claim(first_lease, 2);
  CHECK(g.step("m0", completed, {}) == abort_reason::none);
  CHECK(g.cursor() == 1);
  CHECK(g.leased());
  CHECK(g.step("m0", completed, {}) == abort_reason::none); // done: a no-op
  for (auto status : {failed, retry, dlq})
    CHECK(g.step("m0", status, {}) == abort_reason::rejected_ack);
  CHECK(g.step("nothing", completed, {}) == abort_reason::rejected_ack);
}

// -- extensions ---------------------------------------------------------------

TEST_CASE("extend: the live lease only, by its seconds or the queue's") {
  group g;
  g.options.lease_time = 30;
  g.claim(first_lease, 2);
  extend_lease call;
  call.lease_id = text(first_lease);
  call.seconds = 100;
  auto got = g.state.prepare_extend(call, g.options, g.now);
  CHECK(got.reply.renewed == 1);
  CHECK(got.reply.expires_at == start + 100 * second);
  g.apply(got.effects);
  call.seconds.reset();
  CHECK(g.state.prepare_extend(call, g.options, g.now).reply.expires_at ==
        start + 30 * second);
  call.lease_id = text(second_lease);
  got = g.state.prepare_extend(call, g.options, g.now);
  CHECK(got.reply.renewed == 0);
  CHECK_FALSE(got.reply.error.empty());
  CHECK(got.effects.empty());
  call.lease_id = "no uuid";
  CHECK(g.state.prepare_extend(call, g.options, g.now).reply.renewed == 0);
}

TEST_CASE(
  "a batch that nobody has seen goes back as if it had not been given") {
  group g;
  auto give_back = [&](const uuid& lease) {
    extend_lease call;
    call.lease_id = text(lease);
    call.seconds = 0;
    auto got = g.state.prepare_extend(call, g.options, g.now);
    g.apply(got.effects);
    return got.reply.renewed;
  };
  g.claim(first_lease, 3);
  CHECK(give_back(first_lease) == 1);
  CHECK_FALSE(g.leased());
  CHECK(g.claim(second_lease, 2) == 1); // the first attempt, of any size
  g.now += 60 * second;                 // that one was seen, and ran out
  CHECK(g.claim(first_lease, 3) == 2);
  CHECK(give_back(second_lease) == 0);
  CHECK(give_back(first_lease) == 1);
  CHECK(give_back(first_lease) == 0);
  CHECK(g.claim(second_lease, 3) == 2);
  CHECK(g.plain("m0", completed, second_lease).success);
  CHECK(give_back(second_lease) == 1); // what was acked stays so
  CHECK(g.cursor() == 1);
}

// -- claims -------------------------------------------------------------------

TEST_CASE("claim: a newer message than the one that failed has failed never") {
  group g;
  g.claim(first_lease, 3);
  g.plain("m0", failed, first_lease);
  CHECK(g.state.row()->retries == 1);
  lease_state::claim_grant newest;
  newest.lease_id = second_lease;
  newest.from = 5;
  newest.end = 6;
  newest.expires_at = g.now + 60 * second;
  g.apply(g.state.grant(newest).effects);
  CHECK(g.state.row()->retries == 0);
}

TEST_CASE("claim: what was delivered before comes again as it was") {
  group g;
  g.claim(first_lease, 3);
  g.now += 60 * second;
  auto range = g.state.plan_claim({0, 0, 10});
  CHECK(range.from == 0);
  CHECK(range.messages == 3); // m3 has not been delivered: attempt 1
  range = g.state.plan_claim({0, 2, 10}); // retention took m0 and m1
  CHECK(range.from == 2);
  CHECK(range.messages == 1);
}

TEST_CASE("a moved cursor ends the lease, and what came before comes again as "
          "delivered before") {
  group g;
  CHECK(g.claim(first_lease, 4) == 1);
  auto moved = g.state.prepare_move(8);
  CHECK(moved.moved);
  g.apply(moved.effects);
  CHECK(std::get<put_cursor>(g.last[0]).closed_lease == first_lease);
  CHECK(g.state.busy_until(g.options, g.now) == 0);
  CHECK(g.claim(second_lease, 1) == 1);
  g.apply(g.state.prepare_move(0).effects);
  CHECK(g.claim(first_lease, 4) == 2);
}

TEST_CASE("a group that leaves a partition has never been there") {
  group g;
  CHECK_FALSE(g.state.prepare_move(std::nullopt).moved);
  g.claim(first_lease, 4);
  auto left = g.state.prepare_move(std::nullopt);
  REQUIRE(left.moved);
  CHECK(std::get<erase_cursor>(left.effects[0]).closed_lease == first_lease);
  g.state.erased();
  CHECK(g.state.busy_until(g.options, g.now) == 0);
  CHECK(g.claim(second_lease, 4) == 1);
}

} // namespace lease_state_test
