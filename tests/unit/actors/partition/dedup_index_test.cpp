// The dedup index against a plain list of ids, including budgets that force a
// spill.

#include "actors/partition/dedup_index.hpp"
#include "tests/support/simulated_disk.hpp"

#include <catch2/catch.hpp>

#include <deque>
#include <random>

namespace dedup_index_test {

using namespace queen;
using namespace queen::domain;
using actors::dedup_index;
using actors::id_budget;

namespace {

constexpr time_us second = 1000000;

block_ptr block_of(offset_t first, size_t count, time_us at) {
  append effect{1, 1, std::vector<stored_message>(count)};
  for (size_t i = 0; i < count; ++i) {
    effect.messages[i].transaction_id = "id" + std::to_string(first + i);
    effect.messages[i].payload = slice::own("1");
  }
  auto block = append_block::parse(
    std::make_shared<const std::string>(encode_append_row(effect, at, 1, 1)),
    first);
  REQUIRE(block);
  return *block;
}

size_t occurrences(const dedup_index& index, offset_t offset) {
  size_t times = 0;
  index.candidates(id_hash("id" + std::to_string(offset)),
                   [&](offset_t at) { times += at == offset ? 1 : 0; });
  return times;
}

struct scratch {
  persistence::simulated_disk disk;
  id_budget budget;

  explicit scratch(size_t bytes_max = 1 << 30) {
    budget.bytes_max = bytes_max;
    budget.scratch =
      std::make_shared<persistence::scratch_file>(disk, "/node/ids");
  }
};

} // namespace

TEST_CASE("every id is found until it expires, whether added or loaded, in "
          "memory or spilled") {
  scratch large, small{20000};
  id_budget no_file;
  for (uint32_t seed = 0; seed < 12; ++seed) {
    std::mt19937 random{seed};
    auto& budget = seed % 3 == 0   ? no_file
                   : seed % 3 == 1 ? large.budget
                                   : small.budget;
    dedup_index index{budget};
    const time_us window = 100 * second;
    index.keep(window);
    std::vector<block_ptr> blocks;
    offset_t next = 5000000000 + seed;
    time_us now = 1000 * second;
    for (int i = 0; i < 700; ++i) {
      auto count = 1 + random() % 60;
      blocks.push_back(block_of(next, count, now));
      next += count;
      now += static_cast<time_us>(random() % 400) * 1000;
    }
    // Older blocks are loaded backwards while newer ones are added.
    size_t older = random() % 300, newer = older;
    auto known = older;
    while (newer < blocks.size()) {
      index.add(*blocks[newer++]);
      if (known > 0 && random() % 2 == 0)
        index.add_older(*blocks[--known]);
    }
    while (known > 0)
      index.add_older(*blocks[--known]);
    CHECK(index.first(0) == blocks[0]->first());
    for (offset_t at = blocks[0]->first(); at < next; at += 7)
      REQUIRE(occurrences(index, at) == 1);
    CHECK(occurrences(index, next) == 0);
    for (time_us age : {90, 50, 10}) {
      auto since = now - age * second;
      index.forget_before(since);
      for (auto& block : blocks)
        if (block->created_at() >= since)
          REQUIRE(occurrences(index, block->first()) == 1);
    }
    CHECK(index.size() < 700 * 30);
  }
  CHECK(*large.disk.list("/node") == std::vector<std::string>{});
  CHECK(no_file.bytes == 0);
  CHECK(large.budget.bytes == 0);
  CHECK(small.budget.bytes == 0);
}

TEST_CASE("old ids cost ten bits each, and less when over budget") {
  scratch large, small{100000};
  for (auto* storage : {&large, &small}) {
    dedup_index index{storage->budget};
    index.keep(1000 * second);
    offset_t next = 0;
    for (int i = 0; i < 400; ++i, next += 1000)
      index.add(*block_of(next, 1000, second));
    CHECK(index.size() == 400000);
    CHECK(index.bytes() == storage->budget.bytes);
    CHECK(index.bytes() < (storage == &large ? 550000u : 150000u));
    for (offset_t at = 0; at < next; at += 97)
      REQUIRE(occurrences(index, at) == 1);
  }
}

TEST_CASE("a lookup in a corrupt scratch file throws instead of missing") {
  struct keeps_names : persistence::simulated_disk {
    result<void> remove(const std::string&) override { return {}; }
  } disk;
  id_budget budget;
  budget.bytes_max = 100000;
  budget.scratch =
    std::make_shared<persistence::scratch_file>(disk, "/node/ids");
  dedup_index index{budget};
  index.keep(1000 * second);
  for (offset_t next = 0; next < 50000; next += 1000)
    index.add(*block_of(next, 1000, second));
  REQUIRE(occurrences(index, 0) == 1);
  auto* bytes = disk.bytes("/node/ids");
  REQUIRE(bytes);
  for (size_t position = 0; position < bytes->size(); position += 512)
    (*bytes)[position] ^= 1;
  CHECK_THROWS_AS(occurrences(index, 0), std::runtime_error);
}

TEST_CASE("the ids of many partitions share one budget") {
  scratch storage{200000};
  std::deque<dedup_index> indexes;
  for (int i = 0; i < 100; ++i)
    indexes.emplace_back(storage.budget).keep(1000 * second);
  for (offset_t at = 0; at < 5000; at += 50)
    for (auto& index : indexes)
      index.add(*block_of(at, 50, second));
  CHECK(storage.budget.bytes < 1000000); // 500,000 ids
  for (auto& index : indexes)
    for (offset_t at = 0; at < 5000; at += 501)
      REQUIRE(occurrences(index, at) == 1);
}

TEST_CASE("ids stay in memory while the disk is full") {
  scratch storage;
  dedup_index index{storage.budget};
  index.keep(second);
  offset_t next = 0;
  for (int i = 0; i < 100; ++i, next += 100) {
    storage.disk.set_full(i < 60);
    index.add(*block_of(next, 100, 1));
  }
  for (offset_t at = 0; at < next; ++at)
    REQUIRE(occurrences(index, at) == 1);
  CHECK(index.bytes() < 100000);
}

} // namespace dedup_index_test
