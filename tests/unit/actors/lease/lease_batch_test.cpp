// The batch that is out finds its messages by their ids, whether it is small
// and looked through or large and has an index.

#include "actors/lease/batch_lookup.hpp"

#include <catch2/catch.hpp>

namespace lease_batch_test {

using namespace queen;
using namespace queen::domain;
using queen::actors::lease_batch;

namespace {

block_ptr block_of(offset_t first, const std::vector<std::string>& ids) {
  append all{1, 1, {}};
  for (auto& id : ids) {
    stored_message next;
    next.message_id.bytes[15] = static_cast<uint8_t>(first);
    next.transaction_id = id;
    next.payload = slice::own("1");
    all.messages.push_back(std::move(next));
  }
  auto block = append_block::parse(
    persistence::shared_row{encode_append_row(all, 1, 1, first_level)}, first);
  REQUIRE(block);
  return *block;
}

std::vector<std::string> numbered(offset_t first, offset_t end) {
  std::vector<std::string> ids;
  for (auto at = first; at < end; ++at)
    ids.push_back("m" + std::to_string(at));
  return ids;
}

} // namespace

TEST_CASE("a batch finds each of its messages, and none outside of it") {
  const offset_t size = GENERATE(1, 10, 32, 33, 200);
  lease_batch batch;
  // The blocks hold more on both sides than is out.
  const offset_t from = 105, end = from + size, middle = from + size / 2;
  batch.keep({block_of(100, numbered(100, middle)),
              block_of(middle, numbered(middle, end + 3))},
             from, end);
  for (auto at = from; at < end; ++at)
    CHECK(batch.find_first("m" + std::to_string(at), from, end) == at);
  CHECK_FALSE(batch.find_first("m104", from, end));
  CHECK_FALSE(batch.find_first("m" + std::to_string(end), from, end));
  CHECK_FALSE(batch.find_first("m105", from + 1, end));
  CHECK_FALSE(batch.find_first("other", from, end));
}

TEST_CASE("a repeated id resolves to its first occurrence") {
  const offset_t size = GENERATE(10, 100);
  auto ids = numbered(0, size);
  ids[1] = ids[7] = "twice";
  lease_batch batch;
  batch.keep({block_of(0, ids)}, 0, size);
  CHECK(batch.find_first("twice", 0, size) == 1);
  CHECK(batch.find_first("twice", 2, size) == 7);
}

TEST_CASE("a batch keeps no block, and counts its ids towards the budget") {
  const auto budget = std::make_shared<actors::tail_budget>();
  budget->bytes_max = 10'000;
  const auto block = block_of(0, numbered(0, 1000));
  lease_batch first{budget}, second{budget};
  first.keep({block}, 0, 100);
  const size_t charged = budget->bytes;
  CHECK(block.use_count() == 1);
  CHECK(charged > 0);

  second.keep({block}, 100, 200);
  CHECK_FALSE(second.covers(100, 200));
  CHECK(budget->bytes == charged);
  first.drop();
  CHECK(budget->bytes == 0);
  second.keep({block}, 100, 200);
  CHECK(second.find_first("m150", 100, 200) == 150);
}

} // namespace lease_batch_test
