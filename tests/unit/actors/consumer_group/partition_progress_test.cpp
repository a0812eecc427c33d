// A scan of partitions finds the same progress whatever is cached.

#include "actors/consumer_group/partition_progress.hpp"
#include "actors/node/buffered_store.hpp"
#include "tests/unit/persistence/store/store_harness.hpp"

#include <map>
#include <random>

namespace partition_progress_test {

using namespace queen;
using namespace queen::domain;

namespace {

struct counting_scans : store_test::memory_store {
  using memory_store::memory_store;
  std::unique_ptr<persistence::cursor>
  scan(std::string_view lower, std::string_view upper) const override {
    ++scans;
    return memory_store::scan(lower, upper);
  }
  mutable int scans = 0;
};

using offsets = std::map<partition_id, offset_t>; // 0: no cursor

struct stored_queue {
  explicit stored_queue(size_t cache_bytes)
    : store(
        actors::make_buffered_store(std::move(owned), 1 << 20, cache_bytes)) {}

  /// Without an offset, erases the partition.
  void write(partition_id id, std::optional<offset_t> offset) {
    const auto batch = store->new_batch();
    batch->erase(key::partition(1, id));
    batch->erase(key::cursor(1, "g", id));
    expected.erase(id);
    if (offset) {
      batch->put(key::partition(1, id), encode(partition_row{}, newest_level));
      cursor_record row;
      expected[id] = row.cursor = *offset;
      if (row.cursor != 0)
        batch->put(key::cursor(1, "g", id), encode(row, newest_level));
    }
    REQUIRE(store->write(*batch));
  }

  offsets scan(int slice_rows) const {
    const actors::progress_reader reader{*store, "g"};
    offsets out;
    actors::progress_reader::scan_result at{1, false};
    for (int slices = 0; !at.done && slices < 1000; ++slices)
      at = reader.scan(1, at.next, slice_rows, [&](const auto& found) {
        REQUIRE(out.emplace(found.id, found.cursor ? found.cursor->cursor : 0)
                  .second);
      });
    REQUIRE(at.done);
    return out;
  }

  store_test::simulated_disk disk;
  std::unique_ptr<counting_scans> owned = std::make_unique<counting_scans>(
    std::make_shared<store_test::memory_volume>(&disk), "a");
  counting_scans& below = *owned;
  std::unique_ptr<persistence::store> store;
  offsets expected;
};

} // namespace

TEST_CASE("a scan visits each partition once, across gaps and cache misses") {
  const size_t cache_bytes = GENERATE(0, 4 << 10, 12 << 10, 1 << 20);
  stored_queue queue{cache_bytes};
  std::minstd_rand random{cache_bytes};
  for (int round = 0; round < 400; ++round) {
    const auto id = 1 + random() % 60;
    const auto offset = static_cast<offset_t>(random() % 6);
    queue.write(id, offset == 5 ? std::nullopt : std::optional{offset});
    if (round % 7 == 0)
      REQUIRE(queue.store->drain());
    REQUIRE(queue.scan(1 + round % 9) == queue.expected);
  }
}

TEST_CASE("a scan of cached partitions needs iterators only for its end") {
  stored_queue queue{1 << 20};
  for (partition_id id = 1; id <= 100; ++id)
    queue.write(id, 1);
  REQUIRE(queue.store->drain());
  queue.below.scans = 0;
  CHECK(queue.scan(10) == queue.expected);
  CHECK(queue.below.scans == 2);
}

} // namespace partition_progress_test
