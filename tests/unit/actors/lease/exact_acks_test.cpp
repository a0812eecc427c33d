// An ack completes only its message, and one without effect commits no write.

#include "actors/domain/ack_rejections.hpp"
#include "tests/unit/actors/lease/leased_group.hpp"

namespace exact_acks_test {

using namespace queen;
using namespace queen::test;

namespace {

constexpr offset_t batch_size = 3;

std::string id_at(offset_t offset) {
  return "m" + std::to_string(offset);
}

/// The acks that `number` encodes: for each message none, or one of four
/// statuses with or without `through`.
std::vector<ack_item> numbered_acks(size_t number) {
  std::vector<ack_item> acks;
  for (offset_t offset = 0; offset < batch_size; ++offset, number /= 9) {
    if (number % 9 == 8)
      continue;
    const auto status = static_cast<ack_status>(number % 9 / 2);
    acks.push_back(group::ack(id_at(offset), status, first_lease));
    acks.back().through = number % 9 % 2 == 1;
  }
  return acks;
}

lease_state::acks_result with_push(group& reader, std::vector<ack_item> acks) {
  transaction request;
  request.acks = std::move(acks);
  request.pushes.emplace_back();
  auto result = reader.state.prepare_acks(request, all_of(request.acks.size()),
                                          reader.options, reader.now,
                                          reader.stored, reader.level);
  reader.apply(result.effects);
  return result;
}

} // namespace

TEST_CASE(
  "the cursor passes exactly the messages that successful acks finish") {
  for (size_t number = 0; number < 9 * 9 * 9; ++number) {
    auto acks = numbered_acks(number);
    if (number % 2 == 1)
      std::ranges::reverse(acks);
    CAPTURE(number);
    group reader;
    reader.claim(first_lease, batch_size);
    const auto results = reader.acks(request_kind::ack, acks).acks;
    for (offset_t offset = 0; offset < batch_size; ++offset) {
      bool is_finished = false, is_covered = false;
      for (size_t i = 0; i < acks.size(); ++i) {
        const bool finishes =
          acks[i].status == completed || acks[i].status == dlq;
        is_finished |= results[i].success && finishes &&
                       acks[i].transaction_id == id_at(offset);
        is_covered |= results[i].success && acks[i].through &&
                      acks[i].transaction_id > id_at(offset);
      }
      if (offset < reader.cursor())
        CHECK((is_finished || is_covered));
      else
        CHECK_FALSE(is_finished);
    }
    group atomic;
    atomic.claim(first_lease, batch_size);
    const bool commits = with_push(atomic, acks).reason == abort_reason::none;
    CHECK(commits == std::ranges::all_of(results, &ack_result::success));
    CHECK(atomic.cursor() == (commits ? reader.cursor() : 0));
  }
}

TEST_CASE(
  "an ack behind an unfinished message is rejected until that is acked") {
  group reader;
  reader.claim(first_lease, batch_size);
  const auto status = GENERATE(completed, failed, retry, dlq);
  const auto lease =
    GENERATE(std::optional{first_lease}, std::optional<uuid>{});
  CHECK(reader.plain("m1", status, lease).error ==
        ack_rejection::earlier_unfinished);
  CHECK(reader.last.empty());
  CHECK(reader.plain("m0", completed, lease).success);
  CHECK(reader.plain("m1", status, lease).success);
}

TEST_CASE(
  "a repeated ack rolls a write back, but other rejections come first") {
  group reader;
  reader.claim(first_lease, batch_size);
  const auto lease =
    GENERATE(std::optional{first_lease}, std::optional<uuid>{});
  const auto first = group::ack("m0", completed, lease);
  CHECK(with_push(reader, {first, first}).reason == abort_reason::none);
  const auto repeated = with_push(reader, {first});
  CHECK(repeated.reason == abort_reason::rejected_ack);
  CHECK(repeated.checked_last);
  CHECK(reader.step("m0", completed, lease) == abort_reason::none);
  CHECK_FALSE(
    with_push(reader, {group::ack("m2", completed, lease)}).checked_last);
}

TEST_CASE("a lease from before the raise keeps cumulative acks, and the next "
          "does not") {
  group reader;
  reader.level = feature::exact_effects - 1;
  reader.claim(first_lease, batch_size);
  reader.level = feature::exact_effects;
  CHECK(reader.plain("m1", completed, first_lease).also_completed == 1);
  CHECK(with_push(reader, {group::ack("m1", completed, first_lease)}).reason ==
        abort_reason::none);
  CHECK(reader.plain("m2", completed, first_lease).lease_released);
  reader.claim(second_lease, batch_size);
  CHECK_FALSE(reader.plain("m4", completed, second_lease).success);
}

} // namespace exact_acks_test
