// Who gets a lock, keeps it and loses it.

#include "actors/kv/kv_locks.hpp"

#include <catch2/catch.hpp>

using namespace queen;
using namespace queen::domain;
using namespace queen::actors;

namespace {

permit held(uint32_t slot, const std::string& owner, version_t token,
            version_t renewed = 0) {
  kv_row row;
  row.value = permit_value(owner);
  row.version = token;
  row.renewed = renewed;
  return permit_of(slot, row);
}

lock_request asks(lock_kind kind, const std::string& owner, version_t token,
                  uint32_t limit = 1) {
  lock_request out;
  out.kind = kind;
  out.owner = owner;
  out.token = token;
  out.limit = limit;
  return out;
}

} // namespace

TEST_CASE("lock: the first free slot is given, and none beyond the limit") {
  auto got = judge_lock(asks(lock_kind::acquire, "c", 0, 3),
                        {held(0, "a", 5), held(2, "b", 6)});
  CHECK(got.result.done);
  CHECK(got.result.permit.slot == 1);
  CHECK(got.then == lock_verdict::write);
  got = judge_lock(asks(lock_kind::acquire, "c", 0, 2),
                   {held(0, "a", 5), held(1, "b", 6)});
  CHECK_FALSE(got.result.done);
  CHECK(got.result.holders.size() == 2);
  CHECK(got.then == lock_verdict::nothing);
}

TEST_CASE("lock: its owner is given the same permit again, nobody is who is "
          "nameless") {
  auto got = judge_lock(asks(lock_kind::acquire, "a", 0), {held(0, "a", 5)});
  CHECK(got.result.already);
  CHECK(got.result.permit.token == 5);
  CHECK(got.then == lock_verdict::extend);
  got = judge_lock(asks(lock_kind::acquire, "", 0), {held(0, "", 5)});
  CHECK_FALSE(got.result.done);
}

TEST_CASE("lock: a renewal whose answer was lost is answered again, for its "
          "owner") {
  auto got = judge_lock(asks(lock_kind::renew, "a", 5), {held(0, "a", 5)});
  CHECK(got.then == lock_verdict::write);
  CHECK(got.renewed == 5);
  std::vector<permit> renewed{held(0, "a", 9, 5)};
  got = judge_lock(asks(lock_kind::renew, "a", 5), renewed);
  CHECK(got.result.done);
  CHECK(got.then == lock_verdict::write);
  CHECK(got.renewed == 5);
  CHECK(judge_lock(asks(lock_kind::renew, "a", 7), renewed).result.done);
  CHECK_FALSE(judge_lock(asks(lock_kind::renew, "a", 4), renewed).result.done);
  CHECK_FALSE(judge_lock(asks(lock_kind::renew, "a", 10), renewed).result.done);
  CHECK_FALSE(judge_lock(asks(lock_kind::renew, "b", 5), renewed).result.done);
  CHECK_FALSE(judge_lock(asks(lock_kind::renew, "", 5), renewed).result.done);
  CHECK_FALSE(
    judge_lock(asks(lock_kind::release, "a", 5), renewed).result.done);
}

TEST_CASE("lock: only the slot that is named is meant") {
  auto what = asks(lock_kind::release, "", 5);
  what.slot = 1;
  CHECK_FALSE(judge_lock(what, {held(0, "a", 5)}).result.done);
  what.slot = 0;
  CHECK(judge_lock(what, {held(0, "a", 5)}).then == lock_verdict::remove);
}

TEST_CASE("lock: a key that anybody wrote is read for what it is") {
  CHECK(slot_of("a#0") == 0u);
  CHECK(slot_of("a#12") == 12u);
  for (auto key : {"a", "a#", "a#x", "a#01", "a#-1", "a#1#1", "a#99999999999"})
    CHECK_FALSE(slot_of(key));
  kv_row row;
  for (auto value : {"1", "null", "{\"owner\":7}", "[]"}) {
    row.value = value;
    CHECK(permit_of(0, row).held.owner.empty());
  }
  CHECK(held(0, "a \"b\" \xc3\xa9", 1).held.owner == "a \"b\" \xc3\xa9");
}

TEST_CASE("lock: holders in slots beyond a lowered limit count against it") {
  std::vector<permit> holders{held(3, "a", 5), held(4, "b", 6)};
  CHECK_FALSE(
    judge_lock(asks(lock_kind::acquire, "c", 0, 2), holders).result.done);
  CHECK(judge_lock(asks(lock_kind::acquire, "c", 0, 3), holders).result.done);
}

TEST_CASE("lock: the owner is found in any value that a put accepts") {
  kv_row row;
  row.value = R"({"n":1e999,"cut":"\ud83d","owner":"a"})";
  CHECK(permit_of(0, row).held.owner == "a");
}
