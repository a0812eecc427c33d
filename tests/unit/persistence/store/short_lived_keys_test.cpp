// Rows of a short-lived table, written through a write_behind store.

#include "persistence/store/read_cancellation.hpp"
#include "store_harness.hpp"

#include <map>
#include <random>

namespace short_lived_keys_test {

using namespace store_test;

namespace {

struct counting_store : memory_store {
  using memory_store::memory_store;
  result<void> write(write_batch& batch) override {
    if (fails)
      return error{errc::io_failed, "injected failure"};
    writes += batch.empty() ? 0 : 1;
    return memory_store::write(batch);
  }

  int writes = 0; // non-empty batches
  bool fails = false;
};

struct two_stores {
  void erase(std::string_view key) {
    auto batch = front.new_batch();
    batch->erase(key);
    REQUIRE(front.write(*batch));
  }
  /// Whether a row that is written and erased reaches the underlying store.
  bool writes_through() {
    const auto before = below.writes;
    put(front, "l-brief", "v");
    erase("l-brief");
    REQUIRE(front.drain());
    return below.writes != before;
  }

  simulated_disk disk;
  std::unique_ptr<counting_store> owned = std::make_unique<counting_store>(
    std::make_shared<memory_volume>(&disk), "a");
  counting_store& below = *owned;
  write_behind front{std::move(owned), 1 << 30, 0, {}, "lm"};
};

} // namespace

TEST_CASE("a short-lived row that is erased while buffered is never written") {
  two_stores stores;
  CHECK_FALSE(stores.writes_through());
  CHECK(get(stores.front, "l-brief") == "(none)");
}

TEST_CASE("a short-lived row in the underlying store is erased there") {
  two_stores stores;
  SECTION("from before the start") {
    put(stores.below, "l1", "v");
  }
  SECTION("after it was drained") {
    put(stores.front, "l1", "v");
    REQUIRE(stores.front.drain());
  }
  SECTION("from an unbuffered batch") {
    REQUIRE_FALSE(stores.writes_through());
    auto batch = stores.front.new_batch();
    batch->put("l1", "v");
    batch->erase_range("x", "y");
    REQUIRE(stores.front.write(*batch));
  }
  SECTION("from a snapshot") {
    put(stores.front, "l1", "v");
    REQUIRE(stores.front.checkpoint("copy"));
    stores.erase("l1");
    REQUIRE(stores.front.replace_by("copy"));
  }
  SECTION("after its erasure has failed") {
    put(stores.below, "l1", "v");
    stores.erase("l1");
    stores.below.fails = true;
    REQUIRE_FALSE(stores.front.drain());
    stores.below.fails = false;
  }
  REQUIRE(get(stores.below, "l1") == "v");
  put(stores.front, "l1", "again");
  stores.erase("l1");
  REQUIRE(stores.front.drain());
  CHECK(rows(stores.below) == "");
}

TEST_CASE(
  "above the key limit all deletions are written, until the next refresh") {
  two_stores stores;
  auto for_each_key = [](auto action) {
    for (size_t i = 0; i <= short_lived_keys::keys_max; ++i)
      action("l" + std::to_string(i));
  };
  for_each_key([&](auto key) { put(stores.front, key, "v"); });
  REQUIRE(stores.front.drain());
  CHECK(stores.writes_through());
  for_each_key([&](auto key) { stores.erase(key); });
  REQUIRE(stores.front.drain());
  CHECK(rows(stores.below) == "");
  int batches = 0;
  while (stores.writes_through())
    REQUIRE(++batches < 2000);
}

TEST_CASE(
  "after random writes and deletions the underlying store matches the model") {
  two_stores stores;
  std::mt19937 random{GENERATE(1U, 2U, 3U)};
  std::map<std::string, std::string> model;
  for (int step = 0; step < 2000; ++step) {
    const std::string key{"klm"[random() % 3], "01234"[random() % 5]};
    if (random() % 2 == 0) {
      put(stores.front, key, model[key] = std::to_string(step));
    } else {
      stores.erase(key);
      model.erase(key);
    }
    if (random() % 8 != 0)
      continue;
    REQUIRE(stores.front.drain());
    std::string expected;
    for (auto& [name, value] : model)
      expected += name + "=" + value + " ";
    REQUIRE(rows(stores.below) == expected);
  }
}

TEST_CASE("a query that is cancelled while it drains loses no later erasure") {
  rocks_world world;
  auto below = world.open("a");
  put(*below, "l1", "v");
  write_behind front{std::move(below), 1 << 30, 0, {}, "l"};
  put(front, "u", "v");
  {
    const read_cancellation cancelled{[] { return true; }};
    CHECK_THROWS_AS(front.list_keys("u", "v", 1), read_cancelled);
  }
  const auto batch = front.new_batch();
  batch->erase("l1");
  REQUIRE(front.write(*batch));
  REQUIRE(front.drain());
  CHECK(rows(front) == "u=v ");
}

} // namespace short_lived_keys_test
