#include "tests/sim/checkers/linearizable.hpp"

#include <catch2/catch.hpp>

namespace linearizable_test {

using namespace queen::sim;

namespace {

using kind = key_call::kind;

key_call call(int64_t from, int64_t to, kind what) {
  key_call c;
  c.when = {from, to};
  c.what = what;
  c.end = to == never ? fate::unknown : fate::done;
  return c;
}
key_call put(int64_t from, int64_t to, std::string value,
             uint64_t version = 0) {
  auto c = call(from, to, kind::put);
  c.value = value;
  if (to != never)
    c.seen = value;
  c.version = version;
  return c;
}
key_call get(int64_t from, int64_t to, std::string value, uint64_t version) {
  auto c = call(from, to, kind::get);
  c.seen = value;
  c.version = version;
  return c;
}
key_call incr(int64_t from, int64_t to, std::string seen = {},
              uint64_t version = 0) {
  auto c = call(from, to, kind::incr);
  c.delta = 1;
  c.seen = seen;
  c.version = version;
  return c;
}
key_call lost_to(key_call c, std::string seen, uint64_t version) {
  c.end = fate::refused;
  c.seen = seen;
  c.version = version;
  return c;
}
key_call expecting(key_call c, uint64_t version) {
  c.expect = version;
  return c;
}

bool good(const std::vector<key_call>& calls) {
  return check_linearizable("k", calls).empty();
}

} // namespace

TEST_CASE("a read sees the last write before it, or one that it overlaps") {
  CHECK(good({put(0, 1, "a", 1), get(2, 3, "a", 1)}));
  CHECK(good({put(0, 1, "a", 1), put(2, 5, "b", 2), get(3, 4, "a", 1)}));
  CHECK(good({put(0, 1, "a", 1), put(2, 5, "b", 2), get(3, 4, "b", 2)}));
  CHECK_FALSE(good({put(0, 1, "a", 1), put(2, 3, "b", 2), get(4, 5, "a", 1)}));
  CHECK_FALSE(good({put(0, 1, "a", 1), get(2, 3, "", 0)}));
  CHECK_FALSE(good({get(0, 1, "a", 1), put(2, 3, "a", 1)}));
}

TEST_CASE("two reads one after the other do not see time run backwards") {
  CHECK_FALSE(good({put(0, 1, "a", 1), put(2, 9, "b", 2), get(3, 4, "b", 2),
                    get(5, 6, "a", 1)}));
}

TEST_CASE("a write without an answer may have happened, late or never") {
  CHECK(good({put(0, 1, "a", 1), put(2, never, "b"), get(3, 4, "a", 1),
              get(5, 6, "b", 2), get(7, 8, "b", 2)}));
  CHECK(good({put(0, 1, "a", 1), put(2, never, "b"), get(3, 4, "a", 1)}));
  // But not before it was asked for, nor twice, nor under two versions.
  CHECK_FALSE(good({get(0, 1, "b", 2), put(2, never, "b")}));
  CHECK_FALSE(good({put(0, never, "b"), get(1, 2, "b", 1), put(3, 4, "a", 2),
                    get(5, 6, "b", 3)}));
  CHECK_FALSE(good({put(0, never, "b"), get(1, 2, "b", 1), get(3, 4, "b", 2)}));
}

TEST_CASE("an increment counts once, answered or not") {
  CHECK(good({incr(0, 5, "1", 1), incr(0, 5, "2", 2), get(6, 7, "2", 2)}));
  CHECK_FALSE(good({incr(0, 5, "1", 1), incr(0, 5, "1", 2)}));
  CHECK_FALSE(good({incr(0, 1, "1", 1), get(2, 3, "2", 2)}));
  CHECK(good({incr(0, 1, "1", 1), incr(2, never), get(4, 5, "2", 2)}));
  CHECK_FALSE(good({incr(0, 1, "1", 1), incr(2, never), get(4, 5, "3", 3)}));
}

TEST_CASE("many lost increments are decided in no time") {
  std::vector<key_call> calls;
  for (int i = 0; i < 60; ++i)
    calls.push_back(incr(i, never));
  for (int i = 0; i < 60; ++i)
    calls.push_back(get(100 + 2 * i, 101 + 2 * i, std::to_string(i / 2 + 1),
                        static_cast<uint64_t>(i / 2 + 1)));
  CHECK(good(calls));
  calls.push_back(get(1000, 1001, "61", 61));
  CHECK_FALSE(good(calls));
}

TEST_CASE("one of several claims wins, and the losers saw the winner") {
  auto claim = [](int64_t to, const char* value, uint64_t version) {
    return expecting(put(0, to, value, version), 0);
  };
  CHECK(good({claim(5, "a", 1), lost_to(claim(5, "b", 0), "a", 1)}));
  CHECK_FALSE(good({claim(5, "a", 1), claim(5, "b", 2)}));
  CHECK_FALSE(good({lost_to(claim(5, "b", 0), "a", 1)}));
  CHECK(good({claim(never, "a", 0), lost_to(claim(5, "b", 0), "a", 1)}));
}

TEST_CASE("a condition holds at its version only") {
  auto first = put(0, 1, "a", 4);
  CHECK(good({first, expecting(put(2, 3, "b", 5), 4)}));
  CHECK_FALSE(good({first, expecting(put(2, 3, "b", 5), 3)}));
  CHECK(good({first, lost_to(expecting(put(2, 3, "b"), 3), "a", 4)}));
  CHECK_FALSE(good({first, lost_to(expecting(put(2, 3, "b"), 4), "a", 4)}));
  auto check = expecting(call(2, 3, kind::check), 4);
  check.seen = "a";
  check.version = 4;
  CHECK(good({first, check}));
  CHECK_FALSE(good({first, put(2, 3, "b", 5), [&] {
                      auto late = check;
                      late.when = {4, 5};
                      return late;
                    }()}));
}

TEST_CASE("an erased key is gone, and its versions are not used again") {
  auto erase = call(2, 3, kind::erase);
  erase.version = 2;
  CHECK(good({put(0, 1, "a", 1), erase, get(4, 5, "", 0)}));
  CHECK(good({put(0, 1, "a", 1), erase, put(4, 5, "b", 3)}));
  CHECK_FALSE(good({put(0, 1, "a", 1), erase, get(4, 5, "a", 1)}));
  CHECK_FALSE(good({put(0, 1, "a", 1), erase, put(4, 5, "b", 1)}));
  CHECK_FALSE(good({erase}));
}

TEST_CASE("a search that exhausts its budget does not pass") {
  const std::vector calls{put(0, 1, "a", 1), put(2, 3, "b", 2),
                          get(4, 5, "c", 2)};
  const auto found = check_linearizable("k", calls, 1);
  REQUIRE(found.size() == 1);
  CHECK_THAT(found.front(), Catch::Contains("unchecked"));
}

} // namespace linearizable_test
