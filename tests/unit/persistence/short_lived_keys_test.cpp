// Rows of a short-lived table, through the store that they wait in.

#include "store_harness.hpp"

#include <map>
#include <random>

using namespace store_test;

namespace {

struct counting_store : memory_store {
  using memory_store::memory_store;
  result<void> write(write_batch& batch) override {
    if (fails)
      return error{errc::io_failed, "as the test wants"};
    writes += batch.empty() ? 0 : 1;
    return memory_store::write(batch);
  }

  int writes = 0; // that had something in them
  bool fails = false;
};

struct two_stores {
  void erase(std::string_view key) {
    auto batch = front.new_batch();
    batch->erase(key);
    REQUIRE(front.write(*batch));
  }
  /// Whether the store below is told of a row that comes and goes.
  bool leaves_a_trace() {
    const auto before = below.writes;
    put(front, "l-brief", "v");
    erase("l-brief");
    REQUIRE(front.settle());
    return below.writes != before;
  }

  simulated_disk disk;
  std::unique_ptr<counting_store> owned = std::make_unique<counting_store>(
    std::make_shared<memory_volume>(&disk), "a");
  counting_store& below = *owned;
  write_behind front{std::move(owned), 1 << 30, 0, {}, 'l'};
};

} // namespace

TEST_CASE("a short-lived row that goes while it waits leaves no trace") {
  two_stores both;
  CHECK_FALSE(both.leaves_a_trace());
  CHECK(get(both.front, "l-brief") == "(none)");
}

TEST_CASE("a short-lived row that the store below has is erased there") {
  two_stores both;
  SECTION("from before the start") {
    put(both.below, "l1", "v");
  }
  SECTION("after it has waited") {
    put(both.front, "l1", "v");
    REQUIRE(both.front.settle());
  }
  SECTION("from a batch that did not wait") {
    REQUIRE_FALSE(both.leaves_a_trace());
    auto batch = both.front.new_batch();
    batch->put("l1", "v");
    batch->erase_range("x", "y");
    REQUIRE(both.front.write(*batch));
  }
  SECTION("from a copy") {
    put(both.front, "l1", "v");
    REQUIRE(both.front.checkpoint("copy"));
    both.erase("l1");
    REQUIRE(both.front.replace_by("copy"));
  }
  SECTION("after its erasure has failed") {
    put(both.below, "l1", "v");
    both.erase("l1");
    both.below.fails = true;
    REQUIRE_FALSE(both.front.settle());
    both.below.fails = false;
  }
  REQUIRE(get(both.below, "l1") == "v");
  put(both.front, "l1", "again");
  both.erase("l1");
  REQUIRE(both.front.settle());
  CHECK(rows(both.below) == "");
}

TEST_CASE("past the bound of short-lived rows all erasures go below, for a "
          "while") {
  two_stores both;
  auto each = [](auto what) {
    for (size_t i = 0; i <= short_lived_keys::keys_max; ++i)
      what("l" + std::to_string(i));
  };
  each([&](auto key) { put(both.front, key, "v"); });
  REQUIRE(both.front.settle());
  CHECK(both.leaves_a_trace());
  each([&](auto key) { both.erase(key); });
  REQUIRE(both.front.settle());
  CHECK(rows(both.below) == "");
  int batches = 0;
  while (both.leaves_a_trace())
    REQUIRE(++batches < 2000);
}

TEST_CASE("whatever comes and goes, the store below ends with the same rows") {
  two_stores both;
  std::mt19937 chance{GENERATE(1U, 2U, 3U)};
  std::map<std::string, std::string> model;
  for (int step = 0; step < 2000; ++step) {
    const std::string key{"klm"[chance() % 3], "01234"[chance() % 5]};
    if (chance() % 2 == 0) {
      put(both.front, key, model[key] = std::to_string(step));
    } else {
      both.erase(key);
      model.erase(key);
    }
    if (chance() % 8 != 0)
      continue;
    REQUIRE(both.front.settle());
    std::string wanted;
    for (auto& [name, value] : model)
      wanted += name + "=" + value + " ";
    REQUIRE(rows(both.below) == wanted);
  }
}
