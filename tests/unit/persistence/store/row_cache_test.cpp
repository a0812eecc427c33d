#include "persistence/store/buffer/row_cache.hpp"

#include <catch2/catch.hpp>

#include <map>
#include <random>
#include <string>

namespace row_cache_test {

using queen::persistence::row_cache;

namespace {

std::string text(std::optional<std::string_view> found) {
  return std::string{found.value_or("(none)")};
}

} // namespace

TEST_CASE("a row cache takes small rows of its tables and no others") {
  row_cache cache{10'000, "ab"};
  cache.put("a1", "one");
  cache.put("b1", std::string(400, 'x'));
  cache.put("b2", std::string(5'000, 'x'));
  cache.put("c1", "another table");
  cache.put("", "no table");
  CHECK(text(cache.find("a1")) == "one");
  CHECK(cache.find("b1"));
  CHECK(cache.size() == 2);
  cache.put("b1", std::string(5'000, 'x')); // what was there is wrong now
  CHECK_FALSE(cache.find("b1"));
  row_cache none{0, "a"};
  none.put("a", "");
  CHECK_FALSE(none.find("a"));
}

TEST_CASE("a range that meets a table of the cache leaves nothing in it") {
  row_cache cache{10'000, "bd"};
  for (auto [begin, end, stays] : {std::tuple{"a", "b", true},
                                   {"c", "d", true},
                                   {"e", "z", true},
                                   {"a", "b0", false},
                                   {"b5", "b6", false},
                                   {"a", "z", false},
                                   {"d", "da", false}}) {
    cache.put("b5", "v");
    cache.erase_range(begin, end);
    CAPTURE(begin, end);
    CHECK(cache.find("b5").has_value() == stays);
  }
}

// Against a map, in all sizes: what is found is the newest, and the newest rows
// that fit are found.
TEST_CASE("a row cache never gives an old row, whatever makes room", "[long]") {
  std::vector<std::string> keys(40);
  for (size_t i = 0; i < keys.size(); ++i)
    keys[i] = "k" + std::to_string(i);
  for (uint32_t seed = 0; seed < 200; ++seed) {
    CAPTURE(seed);
    std::minstd_rand any{seed};
    auto bytes_max = 20 + any() % 600;
    row_cache cache{bytes_max, "k"};
    std::map<std::string, std::string> truth;
    for (int step = 0; step < 2'000; ++step) {
      const auto& key = keys[any() % keys.size()];
      auto what = any() % 20;
      if (what == 0) {
        truth.erase(key);
        cache.erase(key);
      } else if (what == 1 && any() % 20 == 0) {
        truth.clear();
        cache.clear();
      } else {
        auto value =
          std::string(any() % 30, static_cast<char>('a' + any() % 26));
        truth[key] = value;
        cache.put(key, value);
        if (4 + key.size() + value.size() <= bytes_max)
          REQUIRE(text(cache.find(key)) == value);
      }
      for (const auto& k : keys)
        if (auto found = cache.find(k))
          if (auto row = truth.find(k);
              row == truth.end() || row->second != *found)
            FAIL(k << " has an old row at step " << step);
    }
    CHECK(cache.size() <= truth.size());
  }
}

TEST_CASE("rows that are never read do not displace those that are") {
  row_cache cache{20'000, "k"};
  int misses = 0;
  for (int step = 0; step < 20'000; ++step) {
    const auto entity = "k" + std::to_string(step % 100);
    if (!cache.find(entity)) {
      cache.put(entity, std::string(50, 'e'));
      ++misses;
    }
    cache.put("k-marker" + std::to_string(step), std::string(50, 'm'));
  }
  CHECK(misses < 300);
}

} // namespace row_cache_test
