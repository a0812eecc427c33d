// RocksDB with sorted runs as its memtable, and reading ahead.

#include "persistence/store/rocks/rocks_database.hpp"
#include "persistence/store/rocks/sorted_runs.hpp"
#include "tests/unit/persistence/store/store_harness.hpp"

#include <fmt/format.h>

#include <atomic>
#include <deque>
#include <random>
#include <thread>

namespace memtable_test {

using namespace store_test;

namespace {

std::string job_key(int number) {
  return fmt::format("a-queue-1{:05}", number);
}

} // namespace

TEST_CASE("a memtable of sorted runs matches an ordered map") {
  std::mt19937 random{GENERATE(1U, 2U, 3U)};
  const auto any_key = [&] {
    return std::string(random() % 8 == 0 ? 200 : 1, 'k') +
           std::to_string(random() % 300);
  };
  rocks_world rocks;
  memory_world memory;
  const auto tested = rocks.open("a"), model = memory.open("a");
  for (int round = 0; round < 300; ++round) {
    CAPTURE(round);
    std::vector<std::string> keys(1 + random() % 40);
    std::generate(keys.begin(), keys.end(), any_key);
    if (round % 3 != 0)
      std::sort(keys.begin(), keys.end());
    const auto older = tested->scan("", ""), older_model = model->scan("", "");
    for (auto* target : {tested.get(), model.get()}) {
      const auto batch = target->new_batch();
      for (size_t i = 0; i < keys.size(); ++i)
        i % 3 == 2 ? batch->erase(keys[i])
                   : batch->put(keys[i], std::to_string(round));
      REQUIRE(target->write(*batch));
    }
    if (round % 100 == 99)
      REQUIRE(tested->flush());
    const auto key = any_key();
    const auto moves = random();
    REQUIRE(get(*tested, key) == get(*model, key));
    REQUIRE(walk(*older, key, moves) == walk(*older_model, key, moves));
    REQUIRE(rows(*tested) == rows(*model));
  }
}

TEST_CASE("runs stay few, although readers keep sealing them") {
  std::deque<std::string> entries;
  sorted_runs runs;
  for (int i = 0; i < 10'000; ++i) {
    runs.insert(
      entries.emplace_back(fmt::format("\x0d{:05}12345678", i * 7919 % 10'000))
        .data());
    if (i % 100 == 0)
      REQUIRE(runs.take_snapshot()->size() <= 24);
  }
  run_cursor all{runs.take_snapshot()};
  all.seek("0500012345678");
  CHECK(all.rank() == 5000);
  all.seek_for_prev("9999912345678");
  CHECK(all.entry() != nullptr);
  CHECK(all.rank() == 9999);
}

TEST_CASE("a reader misses no row while runs are merged") {
  rocks_world world;
  const auto tested = world.open("a");
  const auto key = [](int number) { return job_key(number * 7919 % 10'000); };
  std::atomic<int> written = 0, missed = 0;
  put(*tested, key(0), "");
  {
    const std::jthread reader{[&](const std::stop_token& stop) {
      while (!stop.stop_requested())
        if (const int last = written;
            !tested->get(key(last)) || !tested->get(key(last / 2)))
          ++missed;
    }};
    for (int number = 1; number < 5000; written = number++)
      put(*tested, key(number), "");
  }
  CHECK(missed == 0);
}

TEST_CASE("reads in key order need few lookups") {
  const scratch folder;
  auto db =
    open_rocks_database(folder / "a", make_shared_resources(8 << 20, 32 << 20));
  REQUIRE(db);
  constexpr int jobs = 6000;
  for (int job = 0; job < jobs; ++job)
    REQUIRE((**db)->Put({}, job_key(job), "v").ok());
  const int unordered = GENERATE(0, 100'000);
  for (int i = 0; i < unordered; ++i)
    (*db)->read_ahead().on_lookup(job_key(jobs - 1), 1);
  int lookups = 0;
  for (int job = 0; job < jobs; ++job)
    if (auto& ahead = (*db)->read_ahead(); !ahead.take(job_key(job))) {
      ahead.on_lookup(job_key(job), 1);
      ++lookups;
    }
  CHECK(lookups < (unordered ? 2200 : 400));
}

TEST_CASE("a row that was read ahead is not served after it has changed") {
  rocks_world world;
  const auto tested = world.open("a");
  for (int job = 0; job < 2000; ++job)
    put(*tested, job_key(job), std::to_string(job));
  for (int job = 0; job < 2000; ++job) {
    if (job % 97 == 0) {
      const auto batch = tested->new_batch();
      batch->put(job_key(job), "new");
      batch->erase(job_key(job + 1));
      batch->erase_range(job_key(job + 3), job_key(job + 5));
      REQUIRE(tested->write(*batch));
    }
    const auto row = tested->read(job_key(job));
    REQUIRE(std::string{row ? row->bytes : "(none)"} ==
            get(*tested, job_key(job)));
  }
}

TEST_CASE("a slice of keys ends within a long run of tombstones") {
  rocks_world world;
  const auto tested = world.open("a");
  const auto batch = tested->new_batch();
  for (int job = 0; job <= 1000; ++job)
    job % 500 == 0 ? batch->put(job_key(job), "") : batch->erase(job_key(job));
  batch->put("z", "");
  REQUIRE(tested->write(*batch));
  size_t slices = 0, keys = 0;
  for (std::string from = "a"; from != "b" && slices < 100; ++slices) {
    const auto slice = tested->list_slice(from, "b", 100);
    keys += slice.keys.size();
    from = slice.end;
  }
  CHECK(keys == 3);
  CHECK(slices == 11);
}

} // namespace memtable_test
