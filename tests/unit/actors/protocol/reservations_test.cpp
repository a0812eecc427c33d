#include "actors/protocol/reservations.hpp"

#include <catch2/catch.hpp>

#include <random>
#include <set>
#include <string>

namespace reservations_test {

using queen::actors::reservations;

namespace {

using string_reservations = reservations<int, std::string>;

} // namespace

TEST_CASE("a transaction holds its keys when all earlier ones have left") {
  string_reservations table;
  CHECK(table.enter(1, {7, 8, 7}, "first") == "first");
  CHECK_FALSE(table.enter(2, {8, 9}, "second"));
  CHECK_FALSE(table.enter(3, {9}, "third")); // no overtaking
  CHECK(table.enter(4, {}, "no keys") == "no keys");
  CHECK(table.leave(4).empty());
  CHECK(table.leave(1) == std::vector<std::string>{"second"});
  CHECK(table.leave(2) == std::vector<std::string>{"third"});
  CHECK(table.leave(2).empty());
  CHECK(table.leave(3).empty());
  CHECK(table.empty());
}

TEST_CASE("a transaction that leaves while waiting is never resumed") {
  string_reservations table;
  CHECK(table.enter(1, {1}, "a"));
  CHECK_FALSE(table.enter(2, {1}, "b"));
  CHECK_FALSE(table.enter(3, {1}, "c"));
  CHECK(table.leave(2).empty());
  CHECK(table.leave(1) == std::vector<std::string>{"c"});
}

TEST_CASE("a transaction can wait for others with different keys") {
  string_reservations table;
  CHECK(table.enter(1, {1}, "a"));
  CHECK(table.enter(2, {2}, "b"));
  CHECK_FALSE(table.enter(3, {2}, "c", {1, 2, 99}));
  CHECK(table.leave(2).empty());
  CHECK(table.leave(1) == std::vector<std::string>{"c"});
}

TEST_CASE("no key is held twice, and every transaction is served in order") {
  std::mt19937 random{7};
  reservations<int, uint64_t> table;
  std::map<uint64_t, std::vector<int>> keys_of;
  std::set<uint64_t> holding;
  std::map<int, uint64_t> last; // the last holder of each key
  size_t served = 0;
  auto holds = [&](uint64_t sequence) {
    for (auto key : keys_of.at(sequence)) {
      for (auto other : holding)
        for (auto other_key : keys_of.at(other))
          REQUIRE(other_key != key);
      REQUIRE(last[key] < sequence);
    }
    for (auto key : keys_of.at(sequence))
      last[key] = sequence;
    holding.insert(sequence);
    ++served;
  };
  constexpr uint64_t total = 3000;
  for (uint64_t sequence = 1; sequence <= total || !holding.empty();) {
    if (sequence <= total && random() % 2 == 0) {
      auto& keys = keys_of[sequence];
      for (auto n = random() % 4; n > 0; --n)
        keys.push_back(static_cast<int>(random() % 12));
      if (auto now =
            table.enter(sequence, {keys.begin(), keys.end()}, sequence))
        holds(*now);
      ++sequence;
    } else if (!holding.empty()) {
      auto leaving = *std::next(holding.begin(),
                                static_cast<long>(random() % holding.size()));
      holding.erase(leaving);
      for (auto next : table.leave(leaving))
        holds(next);
    }
  }
  CHECK(served == total);
  CHECK(table.empty());
}

TEST_CASE("a long chain of rejected transactions leaves without recursion") {
  constexpr uint64_t total = 100'000;
  reservations<uint64_t, uint64_t> table;
  // Each waits for its predecessor.
  for (uint64_t sequence = 1; sequence <= total; ++sequence)
    table.enter(sequence, {sequence, sequence + 1}, sequence);
  uint64_t last_run = 1;
  bool in_order = true;
  table.leave(1, [&](uint64_t sequence) {
    in_order = in_order && sequence == last_run + 1;
    last_run = sequence;
    return sequence < total ? std::optional{sequence} : std::nullopt;
  });
  CHECK(in_order);
  CHECK(last_run == total);
  CHECK(table.size() == 1);
  CHECK(table.contains(total));
}

} // namespace reservations_test
