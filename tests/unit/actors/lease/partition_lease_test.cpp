// A lease's claims and votes, decided without its actor.

#include "actors/lease/batch_source.hpp"
#include "actors/lease/lease_claims.hpp"
#include "actors/lease/lease_votes.hpp"
#include "actors/partition/tail_budget.hpp"
#include "tests/unit/actors/committed.hpp"

namespace partition_lease_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;

/// A partition with three messages.
struct stored_partition : environment {
  stored_partition() {
    queue_record queue;
    queue.id = 1;
    queue.name = "q";
    append messages{1, 1, {}};
    for (const auto* id : {"a", "b", "c"}) {
      auto& message = messages.messages.emplace_back();
      message.transaction_id = id;
      message.payload = slice::own("1");
    }
    rows->apply({put_queue{queue}, ensure_partition{1, 1, "p"}, messages}, 1);
    context.env = this;
    context.tails = std::make_shared<tail_budget>();
    context.store = {rows, &rows->store()};
    context.status = std::make_shared<group_status>();
    context.status->level = newest_level;
    context.status->clock.start(*this, 0, 0);
    request.lease_id = test::uuid_of(1);
    request.batch = 2;
    request.lease_seconds = 10;
    request.now = now;
    load();
  }
  int64_t wall_us() override { return now; }
  int64_t steady_us() override { return now; }
  uint64_t random() override { return 7; }
  bool has_threads() const override { return false; }

  void load() {
    lease = std::make_unique<partition_lease>(
      context, lease_identity{1, 1, "q", "", "g"});
  }
  claim_reply decide() {
    auto plan = plan_claim_read(*lease, request).value();
    const auto start = plan.start;
    const auto read =
      read_for_claim(nullptr, nullptr, *lease, {}, std::move(plan));
    return decide_claim(*lease, request, read.value(), start);
  }
  vote vote_on_extension(const uuid& id) {
    prepare extension;
    extension.command =
      std::make_shared<const extend_lease>(extend_lease{{}, to_string(id), 60});
    return vote_of_lease(*lease, extension);
  }

  time_us now = 100 * second_us;
  std::shared_ptr<test::committed> rows = std::make_shared<test::committed>();
  group_context context;
  claim request;
  std::unique_ptr<partition_lease> lease;
};

TEST_CASE_METHOD(stored_partition, "partition lease: a grant counts once its "
                                   "entry is folded, applied or stored") {
  const auto granted = decide();
  CHECK(granted.popped.partition == "p");
  CHECK(granted.popped.messages.size() == 2);
  CHECK(!reason_to_decline(*lease, request));
  SECTION("folded") {
    lease->fold(granted.effects);
  }
  SECTION("applied") {
    lease->on_applied(rows->apply(granted.effects, now));
  }
  SECTION("stored") {
    rows->apply(granted.effects, now);
    load();
  }
  const auto reason = reason_to_decline(*lease, request).value();
  CHECK(std::get<claims::not_before>(reason).at == now + 10 * second_us);
}

TEST_CASE_METHOD(
  stored_partition,
  "partition lease: a claim ends without messages or without space") {
  request.auto_ack = true;
  request.lease_id = {};
  request.batch = 3;
  lease->on_applied(rows->apply(decide().effects, now));
  CHECK(decide().is<claims::nothing_pending>());
  request.bytes = 10;
  request.round_bytes = std::make_shared<std::atomic<uint64_t>>(10);
  CHECK(std::holds_alternative<claims::pop_full>(
    reason_to_decline(*lease, request).value()));
}

TEST_CASE_METHOD(stored_partition,
                 "partition lease: only the holder extends, and only in time") {
  lease->on_applied(rows->apply(decide().effects, now));
  CHECK(vote_on_extension(test::uuid_of(2)).effects.empty());
  CHECK(vote_on_extension(request.lease_id).extended.expires_at ==
        now + 60 * second_us);
  now += 11 * second_us;
  CHECK(vote_on_extension(request.lease_id).effects.empty());
}

TEST_CASE_METHOD(stored_partition, "partition lease: the expiry of a renewal "
                                   "that waited in a stall does not count") {
  const auto renew = [&] {
    lease->on_applied(
      rows->apply(vote_on_extension(request.lease_id).effects, now));
  };
  request.batch = 1;
  request.options.delivery_limit = 1;
  lease->on_applied(rows->apply(decide().effects, now));
  now += 3 * second_us;
  const auto delayed = vote_on_extension(request.lease_id);
  context.status->write_stalls.expect_progress(now);
  now += 8 * second_us;
  context.status->write_stalls.on_progress(now, false);
  lease->on_applied(rows->apply(delayed.effects, now));
  const bool is_unloaded = GENERATE(false, true);
  bool counts = false;
  SECTION("alone") {}
  SECTION("with a repeat that waited behind it") {
    renew();
  }
  SECTION("unless the worker renews again later") {
    now += 20 * second_us;
    renew();
    counts = true;
  }
  now += 61 * second_us;
  if (is_unloaded)
    load();
  lease->account_for_stalls();
  CHECK(lease->state.exhausted(request.options) == counts);
}

TEST_CASE_METHOD(stored_partition, "partition lease: the expiry of an earlier "
                                   "leader's renewal does not count") {
  const auto renew = [&] {
    lease->on_applied(
      rows->apply(vote_on_extension(request.lease_id).effects, now));
  };
  request.batch = 1;
  request.options.delivery_limit = 1;
  lease->on_applied(rows->apply(decide().effects, now));
  const bool was_renewed = GENERATE(false, true);
  if (was_renewed)
    renew();
  context.leading_since = now += second_us;
  load();
  const bool is_renewed_again = GENERATE(false, true);
  if (is_renewed_again)
    renew();
  now += 61 * second_us;
  lease->account_for_stalls();
  CHECK(lease->state.exhausted(request.options) ==
        (!was_renewed || is_renewed_again));
}

} // namespace partition_lease_test
