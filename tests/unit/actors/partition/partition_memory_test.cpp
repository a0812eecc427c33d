// What a partition caches within the node's budget, and which of its reads
// touch the store.

#include "actors/partition/block_loader.hpp"
#include "actors/partition/partition_state.hpp"
#include "tests/unit/actors/committed.hpp"

#include <random>

namespace partition_memory_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;

namespace {

class counting_blocks : public stored_blocks {
public:
  using stored_blocks::stored_blocks;
  void forward(offset_t from, const visitor& visit) const override {
    ++reads;
    stored_blocks::forward(from, visit);
  }
  mutable size_t reads = 0;
};

struct fixture {
  fixture() {
    queue_record queue;
    queue.id = 1;
    queue.name = "q";
    rows.apply({put_queue{queue}, ensure_partition{1, 1, "p"}}, 1);
  }
  applied_entry push(size_t messages, size_t payload_bytes = 1) {
    append effect{1, 1, std::vector<stored_message>(messages)};
    for (auto& message : effect.messages) {
      message.transaction_id = std::to_string(++pushed);
      message.payload = slice::own(std::string(payload_bytes, '1'));
    }
    return rows.apply({effect}, 1);
  }
  static batch_request request_for(offset_t from, uint32_t messages) {
    batch_request out;
    out.from = from;
    out.messages = messages;
    return out;
  }

  test::committed rows;
  counting_blocks stored{rows.store(), 1, 1};
  std::shared_ptr<tail_budget> tails = std::make_shared<tail_budget>();
  partition_state state{{1, 1, "q", "p", true}, stored, tails};
  size_t pushed = 0;
};

} // namespace

TEST_CASE(
  "a partition keeps no large last block when the cache is over budget") {
  fixture f;
  f.state.applied(f.push(1, 100'000));
  CHECK(f.tails->bytes > 100'000);
  f.tails->bytes_max = 190'000;
  f.state.applied(f.push(1, 100'000));
  CHECK(f.tails->bytes == 0);
  CHECK(f.state.read(f.request_for(1, 1)).blocks.size() == 1);
}

TEST_CASE("partly read blocks count against the budget") {
  fixture f;
  f.push(10, 10'000);
  f.state.read(f.request_for(0, 1));
  CHECK(f.tails->bytes > 100'000);
  f.tails->bytes_max = 1000;
  f.state.read(f.request_for(1, 1));
  CHECK(f.stored.reads == 1);
  CHECK(f.tails->bytes == 0);
}

TEST_CASE("over budget, small batches do not each read a large block again") {
  fixture f;
  f.push(500, 256);
  f.tails->bytes = f.tails->bytes_max; // held by other partitions
  for (offset_t from = 0; from < 500; from += 10) {
    const auto blocks = f.state.read(f.request_for(from, 10)).blocks;
    REQUIRE(blocks.size() == 1);
    CHECK(blocks[0]->first() <= from);
    CHECK(blocks[0]->end() >= from + 10);
    CHECK(f.tails->bytes - f.tails->bytes_max < 30'000);
  }
  CHECK(f.stored.reads == 7);
  CHECK(f.tails->bytes == f.tails->bytes_max);
}

TEST_CASE("an excerpt has every field of its messages") {
  fixture f;
  append effect{1, 1, std::vector<stored_message>(100)};
  for (auto& message : effect.messages) {
    message.message_id.bytes[0] = static_cast<uint8_t>(++f.pushed);
    message.payload = slice::own(std::to_string(f.pushed));
  }
  auto& full = effect.messages[3];
  full.transaction_id = "id";
  full.trace_id = full.message_id;
  full.producer_sub = "producer";
  full.headers = R"({"a":"b"})";
  full.replay_of = "origin";
  f.rows.apply({effect}, 1234);
  const auto row = f.stored.holding(0);
  f.tails->bytes = f.tails->bytes_max;
  f.state.read(f.request_for(2, 1));
  const auto excerpt = f.state.read(f.request_for(3, 1)).blocks.at(0);
  REQUIRE(excerpt->first() == 2);
  CHECK(excerpt->index() == row->index());
  CHECK(excerpt->has_replays());
  auto fields_of = [](const block_ptr& block, offset_t offset) {
    const auto i = static_cast<uint32_t>(offset - block->first());
    const auto m = append_block::view(block, i);
    return std::tuple{m.offset,    m.message_id,   m.transaction_id, m.trace_id,
                      m.payload,   m.producer_sub, m.created_at,     m.headers,
                      m.replay_of, block->hash(i)};
  };
  for (auto offset = excerpt->first(); offset < excerpt->end(); ++offset)
    CHECK((fields_of(excerpt, offset) == fields_of(row, offset)));
}

TEST_CASE("over budget, the blocks of any read adjoin and cover its range") {
  fixture f;
  std::mt19937 random{7};
  for (int i = 0; i < 20; ++i)
    f.push(1 + random() % 100);
  f.tails->bytes = f.tails->bytes_max;
  std::array<offset_t, 3> groups{};
  for (int i = 0; i < 3000; ++i) {
    auto& from = groups.at(random() % groups.size());
    const auto count = static_cast<uint32_t>(1 + random() % 12);
    auto next = from;
    for (const auto& block : f.state.read(f.request_for(from, count)).blocks) {
      REQUIRE((next == from ? block->first() <= next : block->first() == next));
      const auto at = static_cast<uint32_t>(next - block->first());
      REQUIRE(block->transaction_id(at) == std::to_string(next + 1));
      next = block->end();
    }
    REQUIRE(next >= std::min<offset_t>(from + count, f.pushed));
    from = (from + random() % (count + 1)) % f.pushed;
  }
}

TEST_CASE("over budget, a backlog's reader displaces the newest block") {
  fixture f;
  f.push(1);
  f.state.applied(f.push(1, 100'000));
  f.state.read(f.request_for(0, 1));
  CHECK(f.tails->bytes > 100'000);
  f.tails->bytes_max = 90'000;
  f.state.read(f.request_for(0, 1));
  CHECK(f.tails->bytes == 0);
}

TEST_CASE(
  "with the blocks of a loader, a backlog read does not touch the store") {
  fixture f;
  for (int i = 0; i < 5; ++i)
    f.push(2);
  auto request = f.request_for(1, 4);
  auto range = f.state.backlog_range(request);
  REQUIRE(range);
  REQUIRE(f.stored.reads == 0);
  request.loaded = read_range(stored_blocks{f.rows.store(), 1, 1}, *range);
  SECTION("if they are complete") {
    CHECK(f.state.read(request).blocks == request.loaded);
    CHECK(f.stored.reads == 0);
    CHECK_FALSE(f.state.backlog_range(f.request_for(5, 1))); // partly read
    CHECK_FALSE(f.state.backlog_range(f.request_for(8, 4))); // the last batch
  }
  SECTION("and otherwise reads what is missing") {
    request.loaded.erase(request.loaded.begin() + GENERATE(0, 1, 2));
    auto blocks = f.state.read(request).blocks;
    REQUIRE(blocks.size() == 3);
    for (size_t i = 0; i < blocks.size(); ++i)
      CHECK(blocks[i]->first() == 2 * i);
  }
}

TEST_CASE("a large dedup window resists eviction while its budget lasts") {
  fixture f;
  f.state.load_dedup_window(3600, 1, 1);
  f.state.applied(f.push(10));
  CHECK_FALSE(f.state.resists_eviction());
  f.state.applied(f.push(5000));
  CHECK(f.state.resists_eviction());
  f.tails->ids.bytes_max = 1;
  CHECK_FALSE(f.state.resists_eviction());
}

TEST_CASE(
  "reads count as slow when several are, and no longer when they are fast") {
  read_latency latency{200};
  latency.add(1'000'000);
  CHECK_FALSE(latency.is_slow());
  for (int i = 0; i < 5; ++i)
    latency.add(1000);
  CHECK(latency.is_slow());
  for (int i = 0; i < 20; ++i)
    latency.add(20);
  CHECK_FALSE(latency.is_slow());
}

} // namespace partition_memory_test
