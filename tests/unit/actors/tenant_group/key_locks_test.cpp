#include "actors/tenant_group/key_locks.hpp"

#include <catch2/catch.hpp>

namespace key_locks_test {

using namespace queen;
using namespace queen::actors;

TEST_CASE("the waiters of a key get it one at a time, in order") {
  key_locks locks;
  const auto key = lock_key::cleanup();
  std::string holders;
  std::function<void(char)> acquire = [&](char name) {
    if (locks.try_lock(key))
      holders += name;
    else
      locks.wait(key, [&acquire, name] { acquire(name); });
  };
  for (const char name : {'a', 'b', 'c'})
    acquire(name);
  CHECK(holders == "a");
  locks.unlock(key);
  CHECK(holders == "ab");
  locks.unlock(key);
  CHECK(holders == "abc");
  locks.unlock(key);
  CHECK(locks.try_lock(key));
}

TEST_CASE("changes to one consumer group share a key, and a dry run has none") {
  domain::move_group seek;
  domain::pause_group pause;
  seek.group = pause.group = "billing";
  REQUIRE(group_change_key(seek));
  CHECK(group_change_key(seek) == group_change_key(pause));
  pause.group = "audit";
  CHECK(group_change_key(seek) != group_change_key(pause));
  seek.dry_run = true;
  CHECK_FALSE(group_change_key(seek));
}

} // namespace key_locks_test
