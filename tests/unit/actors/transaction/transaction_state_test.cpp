// The order of abort reasons, and the reply that is built from the votes.

#include "actors/transaction/transaction_state.hpp"
#include "tests/unit/actors/committed.hpp"

namespace transaction_state_test {

using namespace queen;
using namespace queen::domain;
using namespace queen::actors;

namespace {

constexpr participant_kind kinds[] = {
  participant_kind::lease, participant_kind::partition, participant_kind::kv,
  participant_kind::timer_wheel};
constexpr abort_reason reasons[] = {
  abort_reason::rejected_ack, abort_reason::duplicate,
  abort_reason::kv_precondition, abort_reason::timer_horizon_exceeded};

std::shared_ptr<transaction> transaction_with(size_t acks, size_t pushes,
                                              size_t kv, size_t timers) {
  auto command = std::make_shared<transaction>();
  command->acks.resize(acks);
  command->pushes.resize(pushes);
  command->kv.resize(kv);
  command->timers.resize(timers);
  return command;
}

participant_plan participant(participant_kind kind, item_list items) {
  participant_plan out;
  out.kind = kind;
  out.items = std::move(items);
  return out;
}

vote no(uint32_t slot, abort_reason reason, std::string error = "no") {
  vote out;
  out.slot = slot;
  out.reason = reason;
  out.error = std::move(error);
  return out;
}
vote yes(uint32_t slot) {
  vote out;
  out.slot = slot;
  return out;
}

transaction_reply reply_of(const reply& result) {
  return std::get<transaction_reply>(result);
}

} // namespace

TEST_CASE("decide: acks, pushes, KV, timers, whatever the order of the votes") {
  // Every set of rejecting participants, votes forwards and backwards.
  for (unsigned rejecting = 0; rejecting < 16; ++rejecting)
    for (bool backwards : {false, true}) {
      transaction_state state{
        transaction_with(1, 1, 1, 1),
        {participant(kinds[3], {0}), participant(kinds[2], {0}),
         participant(kinds[1], {0}), participant(kinds[0], {0})},
        {}};
      for (uint32_t n = 0; n < 4; ++n) {
        auto slot = backwards ? 3 - n : n;
        auto kind = 3 - slot; // the slots are in opposite order
        state.add(rejecting & (1u << kind) ? no(slot, reasons[kind])
                                           : yes(slot));
        CHECK(state.has_all_votes() == (n == 3));
      }
      auto decision = state.decide();
      CHECK(decision.commit == (rejecting == 0));
      if (rejecting == 0)
        continue;
      unsigned first = 0;
      while (!(rejecting & (1u << first)))
        ++first;
      CHECK(reply_of(state.reply(nullptr)).reason == reasons[first]);
    }
}

TEST_CASE("decide: among rejections of a kind the earliest item counts") {
  for (bool backwards : {false, true}) {
    transaction_state state{transaction_with(0, 3, 0, 0),
                            {participant(participant_kind::partition, {1}),
                             participant(participant_kind::partition, {0, 2})},
                            {}};
    auto first = no(backwards ? 1 : 0, abort_reason::duplicate,
                    backwards ? "of 0" : "of 1");
    auto other = no(backwards ? 0 : 1, abort_reason::duplicate,
                    backwards ? "of 1" : "of 0");
    state.add(first);
    state.add(other);
    state.decide();
    CHECK(reply_of(state.reply(nullptr)).error == "of 0");
  }
}

TEST_CASE("decide: without effects nothing is logged, not even the preamble") {
  transaction_state state{transaction_with(0, 1, 0, 0),
                          {participant(participant_kind::partition, {0})},
                          {put_queue{{}, true}}};
  auto v = yes(0);
  v.pushes.resize(1);
  v.pushes[0].duplicate = true;
  v.pushes[0].offset = 7;
  state.add(v);
  auto got = state.decide();
  CHECK(got.commit);
  CHECK(got.effects.empty());
  CHECK(reply_of(state.reply(nullptr)).pushes[0].offset == 7);
}

TEST_CASE("reply: results are in request order, offsets from the entry") {
  // Two partitions: items 0 and 2 in the one, 1 in the other.
  transaction_state state{transaction_with(0, 4, 0, 0),
                          {participant(participant_kind::partition, {0, 2, 3}),
                           participant(participant_kind::partition, {1})},
                          {}};
  auto a = yes(0);
  a.pushes.resize(3);
  a.pushes[1].ordinal = 1;
  a.pushes[2].duplicate = a.pushes[2].in_call = true; // repeats item 2
  a.pushes[2].ordinal = 1;
  a.effects = {append{1, 1, {}}};
  auto b = yes(1);
  b.pushes.resize(1);
  b.effects = {append{1, 2, {}}};
  state.add(b);
  state.add(a);
  CHECK(state.decide().effects.size() == 2);
  applied_entry entry;
  entry.appends.resize(2);
  entry.appends[0].first = 100;
  entry.appends[1].first = 200;
  auto got = reply_of(state.reply(&entry)).pushes;
  CHECK(got[0].offset == 100);
  CHECK(got[1].offset == 200);
  CHECK(got[2].offset == 101);
  CHECK(got[3].offset == 101);
  CHECK(got[3].duplicate);
}

TEST_CASE("reply: an ack without a participant has an unknown partition") {
  transaction_state state{transaction_with(2, 0, 0, 0),
                          {participant(participant_kind::lease, {1})},
                          {}};
  auto v = yes(0);
  v.acks.resize(1);
  v.acks[0].success = true;
  state.add(v);
  state.decide();
  auto got = reply_of(state.reply(nullptr)).acks;
  CHECK_FALSE(got[0].success);
  CHECK_FALSE(got[0].error.empty());
  CHECK(got[1].success);
}

TEST_CASE("reply: an extension adds its partitions up") {
  transaction_state state{std::make_shared<extend_lease>(),
                          {participant(participant_kind::lease, {}),
                           participant(participant_kind::lease, {})},
                          {}};
  for (uint32_t slot : {0u, 1u}) {
    auto v = yes(slot);
    v.extended.renewed = 1;
    v.extended.expires_at = 10 + slot;
    put_cursor renewed;
    renewed.partition = 7 + slot;
    v.effects = {renewed};
    state.add(v);
  }
  CHECK(state.decide().effects.size() == 2);
  auto got = std::get<extend_reply>(state.reply(nullptr));
  CHECK(got.renewed == 2);
  CHECK(got.expires_at == 11);
  CHECK(got.partitions == std::vector<partition_id>{7, 8});
}

TEST_CASE("a dry run reports every vote and the abort reason") {
  auto command = transaction_with(0, 1, 1, 0);
  command->explain = true;
  command->pushes[0].queue = "q";
  transaction_state state{command,
                          {participant(participant_kind::partition, {0}),
                           participant(participant_kind::kv, {0})},
                          {}};
  state.add(yes(0), 10);
  state.add(no(1, abort_reason::kv_precondition), 20);
  state.decide();
  auto got = reply_of(state.reply(nullptr));
  CHECK(got.reason == abort_reason::kv_precondition);
  REQUIRE(got.votes.size() == 2);
  CHECK(got.votes[0].actor == "q/Default");
  CHECK(got.votes[0].reason == abort_reason::none);
  CHECK(got.votes[1].kind == "kv");
  CHECK(got.votes[1].reason == abort_reason::kv_precondition);
  CHECK(got.votes[1].took_us == 20);
}

TEST_CASE("the failed index counts acks, pushes, KV operations and timers") {
  const uint32_t first_index[] = {0, 2, 5, 9};
  for (size_t kind = 0; kind < 4; ++kind) {
    transaction_state state{
      transaction_with(2, 3, 4, 2), {participant(kinds[kind], {0, 1})}, {}};
    auto rejection = no(0, reasons[kind]);
    rejection.failed_item = 1;
    state.add(rejection);
    state.decide();
    CHECK(reply_of(state.reply(nullptr)).failed_index == first_index[kind] + 1);
  }
}

TEST_CASE("a short reply has counts and no echo, and is what gets stored") {
  auto command = transaction_with(2, 2, 3, 0);
  command->short_reply = true;
  transaction_state state{command,
                          {participant(participant_kind::lease, {0, 1}),
                           participant(participant_kind::partition, {0, 1}),
                           participant(participant_kind::kv, {0, 1, 2})},
                          {}};
  auto acks = yes(0), pushes = yes(1), keys = yes(2);
  acks.acks.resize(2);
  acks.acks[1].dlq = true;
  acks.acks[1].also_completed = 3;
  pushes.pushes.resize(2);
  pushes.pushes[1].duplicate = true;
  keys.kv.resize(3);
  for (auto& result : keys.kv)
    result.value = "7";
  keys.kv[0].kind = keys.kv[1].kind = kv_op_kind::put;
  keys.kv[2].kind = kv_op_kind::incr;
  keys.kv[0].applied = keys.kv[2].applied = true;
  for (auto& cast : {acks, pushes, keys})
    state.add(cast);
  REQUIRE(state.decide().commit);
  const auto stored = state.outcome();
  auto result = reply_of(state.reply(nullptr));
  CHECK(result.counts == transaction_counts{2, 1, 3, 1, 1});
  CHECK(result.acks.empty());
  CHECK(result.pushes.empty());
  CHECK(result.kv[0].value.empty());
  CHECK(result.kv[1].value == "7"); // the value that prevented the write
  CHECK(result.kv[2].value == "7");
  CHECK(stored.encoded_reply.view == encode(reply{result}));
}

} // namespace transaction_state_test
