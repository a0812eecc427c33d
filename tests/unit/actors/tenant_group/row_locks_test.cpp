// Shared pins, and the exclusive holders that wait for them.

#include "actors/tenant_group/row_locks.hpp"

#include "tests/unit/actors/committed.hpp"

namespace row_locks_test {

using namespace queen;
using actors::lock_key;

TEST_CASE("row locks: a drain ends with the pins that preceded it") {
  std::vector<lock_key> released;
  actors::row_locks locks{[&](const auto& key) { released.push_back(key); }};
  const auto key = lock_key::lease(test::uuid_of(1));
  auto first = locks.pin(key), second = locks.pin(key);
  CHECK(locks.drain(lock_key::pop_name(test::uuid_of(1))));
  REQUIRE(!locks.drain(key));
  CHECK(locks.is_locked(key));
  auto later = locks.pin(key);
  first = {};
  CHECK(released.empty());
  second = {};
  REQUIRE(released.size() == 1);
  locks.unlock(released[0]);
  CHECK(locks.is_in_use(key));
  later = {};
  CHECK(locks.drain(key));
}

TEST_CASE("row locks: pruning keeps the pins that are held") {
  actors::row_locks locks{[](const auto&) {}};
  const auto held = locks.pin(lock_key::lease(test::uuid_of(1)));
  for (uint64_t other = 1; other < 5000; ++other)
    (void)locks.pin(lock_key::creation(other));
  CHECK(locks.is_in_use(lock_key::lease(test::uuid_of(1))));
}

} // namespace row_locks_test
