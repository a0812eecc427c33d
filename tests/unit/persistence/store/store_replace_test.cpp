// A store on disk whose rows are replaced while others read them, and while its
// process dies.

#include "store_harness.hpp"

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <thread>

#include <spawn.h>
#include <sys/wait.h>

namespace store_replace_test {

using namespace store_test;
namespace fs = std::filesystem;

namespace {

constexpr const char* victim_directory = "QUEEN_TEST_STORE";
constexpr int keys = 50;

/// Every row says the same, so that a mixture of two stores shows.
void fill_all(store& into, const std::string& value) {
  auto batch = into.new_batch();
  for (int i = 0; i < keys; ++i)
    batch->put("key" + std::to_string(100 + i), value);
  REQUIRE(into.write(*batch));
}

std::string all_the_same(const store& in) {
  std::string value;
  int count = 0;
  auto at = in.scan("", "");
  for (at->seek(""); at->valid(); at->next(), ++count) {
    if (count == 0)
      value = at->value();
    CHECK(value == at->value());
  }
  CHECK(count == keys);
  return value;
}

size_t directories_below(const std::string& path) {
  size_t count = 0;
  for (const auto& entry : fs::directory_iterator{path})
    count += entry.is_directory();
  return count;
}

} // namespace

TEST_CASE("a replaced store's files go with its last reader") {
  rocks_world w;
  auto a = w.open("a");
  fill_all(*a, "old");
  REQUIRE(a->checkpoint(w.directory("copy")));
  auto at = a->scan("", "");
  REQUIRE(a->replace_by(w.directory("copy")));
  CHECK(directories_below(w.directory("")) == 2);
  at.reset();
  CHECK(directories_below(w.directory("")) == 1);
}

TEST_CASE("what a crash left of a replaced store is removed at the next open") {
  rocks_world w;
  auto a = w.open("a");
  fill_all(*a, "old");
  REQUIRE(a->checkpoint(w.directory("copy")));
  auto at = a->scan("", "");
  REQUIRE(a->replace_by(w.directory("copy")));
  copy_running_store(w.directory("a"), w.directory("left"));
  at.reset();
  a.reset();
  fs::rename(w.directory("left"), w.directory("a"));
  CHECK(all_the_same(*w.open("a")) == "old");
  CHECK(directories_below(w.directory("")) == 1);
}

TEST_CASE("readers in other threads go on while a store is replaced") {
  rocks_world w;
  auto a = w.open("a");
  fill_all(*a, "0");
  std::atomic<bool> stop{false};
  std::atomic<int> reads{0}, wrong{0};
  auto read = [&] {
    while (!stop) {
      auto at = a->scan("", "");
      std::string first;
      int count = 0;
      for (at->seek(""); at->valid(); at->next(), ++count) {
        if (count == 0)
          first = at->value();
        wrong += at->value() != first;
      }
      auto one = a->get("key100");
      wrong += count != keys || !one;
      ++reads;
    }
  };
  std::thread one{read}, two{read};
  for (int round = 1; round <= 8; ++round) {
    fill_all(*a, std::to_string(round));
    REQUIRE(a->checkpoint(w.directory("copy")));
    fill_all(*a, "later");
    REQUIRE(a->replace_by(w.directory("copy")));
    CHECK(all_the_same(*a) == std::to_string(round));
  }
  stop = true;
  one.join();
  two.join();
  CHECK(reads > 0);
  CHECK(wrong == 0);
}

// Run in a process of its own by the test below, which kills it.
TEST_CASE("victim: replaces a store until it dies", "[.victim]") {
  const auto* given = std::getenv(victim_directory);
  REQUIRE(given);
  const std::string directory = given;
  auto a =
    open_rocks_store(directory + "/a", make_shared_resources(1 << 20, 4 << 20));
  REQUIRE(a);
  for (int round = 0;; ++round) {
    fill_all(**a, std::to_string(round));
    const auto copy = directory + "/copy" + std::to_string(::getpid()) + "-" +
                      std::to_string(round);
    REQUIRE((*a)->checkpoint(copy));
    fill_all(**a, "later");
    REQUIRE((*a)->flush());
    REQUIRE((*a)->replace_by(copy));
  }
}

TEST_CASE("a kill at any moment leaves the old rows or the new ones, whole",
          "[long]") {
  scratch dir;
  {
    auto a =
      open_rocks_store(dir / "a", make_shared_resources(1 << 20, 4 << 20));
    REQUIRE(a);
    fill_all(**a, "first");
  }
  ::setenv(victim_directory, (dir / "").c_str(), 1);
  const auto self = fs::read_symlink("/proc/self/exe").string();
  for (int kills = 0; kills < 12; ++kills) {
    std::string program = self, test = "[.victim]";
    char* arguments[] = {program.data(), test.data(), nullptr};
    pid_t victim = 0;
    REQUIRE(::posix_spawn(&victim, self.c_str(), nullptr, nullptr, arguments,
                          environ) == 0);
    std::this_thread::sleep_for(std::chrono::milliseconds(60 + 37 * kills));
    ::kill(victim, SIGKILL);
    int status = 0;
    REQUIRE(::waitpid(victim, &status, 0) == victim);
    REQUIRE(WIFSIGNALED(status)); // it did not end by itself
    auto a =
      open_rocks_store(dir / "a", make_shared_resources(1 << 20, 4 << 20));
    INFO((a ? "" : a.reason().detail));
    REQUIRE(a);
    CHECK((*a)->verify());
    all_the_same(**a);
  }
}

} // namespace store_replace_test
