// The lifetime of a flow policy's keys and their buckets.

#include "actors/flow/key_table.hpp"

#include <catch2/catch.hpp>

namespace key_table_test {

using namespace queen::domain;
using queen::actors::key_table;

namespace {

constexpr time_us second = 1'000'000, start = 1000 * second;
const flow_policy one_per_second{.per_key = {.rate = {1, 1000, 1}}};

void add_candidate(key_table& keys, const char* name) {
  auto& key = keys.at(name);
  key.ready.emplace(start, ++key.partitions);
  keys.refresh(key);
}

/// Delivers the only candidate of the first key, and returns the key's name.
std::string serve(key_table& keys, time_us now) {
  keys.advance(now);
  auto* key = keys.first(true);
  if (!key)
    return "";
  std::string name{key->name};
  keys.take_tokens(*key, 1);
  key->ready.clear();
  key->partitions = 0;
  keys.refresh(*key);
  return name;
}

} // namespace

TEST_CASE("key table: an idle key is remembered until its bucket is full") {
  key_table keys{one_per_second, std::nullopt, 16};
  add_candidate(keys, "a");
  CHECK(serve(keys, start) == "a");
  keys.advance(start + second - 1);
  CHECK(keys.find("a") != nullptr);
  CHECK_FALSE(keys.buckets_are_full());
  keys.advance(start + second);
  CHECK(keys.find("a") == nullptr);
  CHECK(keys.buckets_are_full());
}

TEST_CASE("key table: at the bound on buckets, unnamed keys wait for one") {
  auto policy = one_per_second;
  policy.keys = {{"named"}};
  key_table keys{policy, std::nullopt, 16, 2};
  for (auto name : {"a", "b", "c"})
    add_candidate(keys, name);
  CHECK(serve(keys, start) == "a");
  CHECK(serve(keys, start) == "b");
  CHECK(serve(keys, start) == "");
  CHECK(keys.any_hold() == hold_reason::rate_limit);
  CHECK(keys.next_wakeup() == start + second);
  add_candidate(keys, "named");
  CHECK(serve(keys, start + second - 1) == "named");
  CHECK(serve(keys, start + second - 1) == "");
  CHECK(serve(keys, start + second) == "c");
}

TEST_CASE("key table: after a failover even an unseen key starts empty") {
  key_table keys{one_per_second, start, 16};
  keys.advance(start + second / 2);
  add_candidate(keys, "a");
  CHECK(keys.next_wakeup() == start + second);
  CHECK(serve(keys, start + second - 1) == "");
  CHECK(serve(keys, start + second) == "a");
}

TEST_CASE("key table: a policy change does not refill an idle key's bucket") {
  key_table keys{one_per_second, std::nullopt, 16};
  add_candidate(keys, "a");
  CHECK(serve(keys, start) == "a");
  keys.change({.per_key = {.rate = {2, 1000, 5}}});
  add_candidate(keys, "a");
  CHECK(serve(keys, start + second / 2 - 1) == "");
  CHECK(serve(keys, start + second / 2) == "a");
}

TEST_CASE("key table: a key that is no longer named keeps its tokens") {
  auto policy = one_per_second;
  policy.keys.push_back({.name = "a", .limits = {.rate = {1, 1000, 5}}});
  key_table keys{policy, std::nullopt, 16};
  keys.advance(start);
  keys.change({.per_key = {.rate = {1, 1000, 5}}});
  CHECK(keys.allowance(keys.at("a"), true) == 5);
  CHECK(keys.allowance(keys.at("b"), true) == 1);
  keys.advance(start + 4 * second);
  CHECK(keys.find("a") == nullptr);
}

TEST_CASE("key table: a newly named key refills to its own burst") {
  key_table keys{one_per_second, std::nullopt, 16};
  keys.advance(start);
  add_candidate(keys, "a");
  keys.change({.keys = {{.name = "a", .limits = {.rate = {1, 1000, 5}}}}});
  keys.advance(start + 4 * second - 1);
  CHECK_FALSE(keys.buckets_are_full());
  keys.advance(start + 4 * second);
  CHECK(keys.buckets_are_full());
}

} // namespace key_table_test
