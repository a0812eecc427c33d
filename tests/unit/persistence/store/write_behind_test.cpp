// The write buffer and its caches are invisible, whatever their sizes.

#include "tests/unit/persistence/store/store_harness.hpp"

#include <atomic>
#include <random>
#include <thread>

namespace write_behind_test {

using namespace store_test;

namespace {

struct observed_store : memory_store {
  using memory_store::memory_store;
  std::optional<std::string> get(std::string_view key) const override {
    ++reads;
    if (fails_reads)
      fail_read({errc::io_failed, "injected failure"});
    auto found = memory_store::get(key);
    run_once(after_read);
    return found;
  }
  result<void> write(write_batch& batch) override {
    if (fails_writes)
      return error{errc::io_failed, "injected failure"};
    writes += batch.empty() ? 0 : 1;
    run_once(before_write);
    auto written = memory_store::write(batch);
    run_once(after_write);
    return written;
  }
  static void run_once(std::function<void()>& hook) {
    if (hook)
      std::exchange(hook, nullptr)();
  }

  mutable std::atomic<int> reads = 0;
  int writes = 0; // non-empty batches
  bool fails_reads = false, fails_writes = false;
  mutable std::function<void()> after_read, before_write, after_write;
};

/// Tables c and l are cached, l is short-lived, and c and u are filtered.
struct layers {
  explicit layers(size_t buffer_bytes = 1 << 20, size_t cache_bytes = 1 << 16)
    : front(std::move(owned), buffer_bytes, cache_bytes, "cl", "l", "cu") {}

  simulated_disk disk;
  std::unique_ptr<observed_store> owned = std::make_unique<observed_store>(
    std::make_shared<memory_volume>(&disk), "a");
  observed_store& below = *owned;
  write_behind front;
};

/// Runs the same random operations on a buffered and a plain store.
class comparison {
public:
  comparison(uint32_t seed, size_t buffer_bytes, size_t cache_bytes)
    : random_(seed), tested_(buffer_bytes, cache_bytes) {}

  void step() {
    const auto choice = random_() % 100;
    if (choice < 35)
      write_both();
    else if (choice < 85)
      compare_row(any_key());
    else if (choice < 91)
      compare_range();
    else if (choice < 99)
      drain(choice < 94);
    else
      take_or_install_snapshot();
  }

private:
  std::string any_key() {
    std::string key{"clu\xff"[random_() % 4], "0123\xff"[random_() % 5]};
    return key.substr(0, random_() % 16);
  }

  void write_both() {
    const auto plain = model_->new_batch();
    for (auto count = 1 + random_() % 4; count > 0; --count) {
      const auto key = any_key(), end = any_key();
      const auto choice = random_() % 64, size = random_() % 8;
      const std::string value(size == 7 ? 600 : size, "vwxyz"[random_() % 5]);
      for (auto* batch : {batch_.get(), plain.get()})
        if (choice == 0)
          batch->erase_range(key, end);
        else if (choice < 28)
          batch->erase(key);
        else if (choice < 36)
          batch->put_shared(key, shared_row{value});
        else
          batch->put(key, value);
    }
    REQUIRE(tested_.front.write(*batch_));
    REQUIRE(model_->write(*plain));
  }

  void compare_row(const std::string& key) const {
    const auto expected = get(*model_, key);
    REQUIRE(get(tested_.front, key) == expected);
    const auto shared = tested_.front.read(key);
    REQUIRE(std::string{shared ? shared->bytes : "(none)"} == expected);
  }

  void compare_range() {
    const auto lower = any_key(), upper = any_key();
    REQUIRE(rows(tested_.front, lower, upper) == rows(*model_, lower, upper));
    const auto start = any_key();
    const auto moves = random_();
    REQUIRE(walk(*tested_.front.scan(lower, upper), start, moves) ==
            walk(*model_->scan(lower, upper), start, moves));
  }

  void drain(bool fails) {
    tested_.below.fails_writes = fails;
    if (tested_.front.drain())
      REQUIRE(rows(tested_.below) == rows(*model_));
    else
      REQUIRE(fails);
    tested_.below.fails_writes = false;
  }

  void take_or_install_snapshot() {
    for (auto* target : {model_.get(), static_cast<store*>(&tested_.front)})
      REQUIRE((has_snapshot_ ? target->replace_by("copy")
                             : target->checkpoint("copy")));
    has_snapshot_ = !has_snapshot_;
  }

  std::mt19937 random_;
  layers tested_;
  std::unique_ptr<write_batch> batch_ = tested_.front.new_batch();
  memory_world world_;
  std::unique_ptr<store> model_ = world_.open("a");
  bool has_snapshot_ = false;
};

} // namespace

TEST_CASE("a buffered store matches a plain one at every size") {
  uint32_t seed = 0;
  for (const size_t buffer_bytes : {1, 100, 1 << 20})
    for (const size_t cache_bytes : {0, 1, 64, 400, 1 << 16}) {
      ++seed;
      CAPTURE(seed, buffer_bytes, cache_bytes);
      comparison stores{seed, buffer_bytes, cache_bytes};
      for (int step = 0; step < 4000; ++step)
        stores.step();
    }
}

TEST_CASE("an absent key is read once, and a brief row under it is dropped") {
  layers stores;
  CHECK_FALSE(stores.front.get("u"));
  put(stores.front, "u", "brief");
  const auto batch = stores.front.new_batch();
  batch->erase("u");
  REQUIRE(stores.front.write(*batch));
  REQUIRE(stores.front.drain());
  CHECK_FALSE(stores.front.get("u"));
  CHECK(stores.below.reads == 1);
  CHECK(stores.below.writes == 0);
}

TEST_CASE("a failed read does not mark its key as absent") {
  layers stores;
  put(stores.below, "u", "stored");
  stores.below.fails_reads = true;
  CHECK_THROWS_AS(stores.front.get("u"), read_failure);
  stores.below.fails_reads = false;
  CHECK(get(stores.front, "u") == "stored");
}

TEST_CASE("a key that is written during its read is not marked as absent") {
  layers stores;
  const bool drains = GENERATE(false, true);
  stores.below.after_read = [&] {
    put(stores.front, "u", "new");
    if (drains)
      REQUIRE(stores.front.drain());
  };
  CHECK_FALSE(stores.front.get("u"));
  REQUIRE(stores.front.drain());
  CHECK(get(stores.front, "u") == "new");
}

TEST_CASE("the caches hide no part of a batch that bypasses the buffer") {
  layers stores;
  put(stores.below, "c", "old");
  auto both = [&] { return get(stores.front, "c") + get(stores.front, "u"); };
  CHECK(both() == "old(none)");
  stores.below.before_write = [&] { CHECK(both() == "old(none)"); };
  stores.below.after_write = [&] { CHECK(both() == "newnew"); };
  const auto batch = stores.front.new_batch();
  batch->put("c", "new");
  batch->put("u", "new");
  batch->erase_range("x", "y");
  REQUIRE(stores.front.write(*batch));
  CHECK(both() == "newnew");
}

// Batch n sets the counter to n and creates row n.
TEST_CASE("concurrent readers see whole batches, in order") {
  layers stores{200};
  auto& front = stores.front;
  auto row_key = [](int number) { return "u" + std::to_string(number); };
  put(front, "c", "0");
  put(front, row_key(0), "");
  std::atomic<int> violations = 0;
  auto read = [&](const std::stop_token& stop, bool scans) {
    for (int last = 0; !stop.stop_requested();) {
      const bool has_next = front.get(row_key(last + 1)).has_value();
      const int counter = std::stoi(get(front, "c"));
      const auto key = row_key(counter);
      if (counter < last + (has_next ? 1 : 0) || !front.get(key) ||
          (scans && rows(front, key, key + ' ').empty()))
        ++violations;
      last = counter;
    }
  };
  {
    const std::jthread reader{read, false}, scanner{read, true};
    const auto batch = front.new_batch();
    for (int number = 1; number <= 2000; ++number) {
      batch->put("c", std::to_string(number));
      batch->put(row_key(number), "");
      if (number % 32 == 0)
        batch->erase_range("x", "y");
      REQUIRE(front.write(*batch));
    }
  }
  CHECK(violations == 0);
}

TEST_CASE("a scan drains the buffer only for many rows") {
  layers stores;
  put(stores.front, "u", "new");
  CHECK(rows(stores.front) == "u=new ");
  CHECK(stores.below.writes == 0);
  for (int i = 0; i < 100; ++i)
    put(stores.front, "u" + std::to_string(i), "");
  const auto scanned = rows(stores.front);
  CHECK(scanned == rows(stores.below));
}

TEST_CASE("the filter spares the reads of new keys, and hides no stored one") {
  layers stores{16 << 10};
  const auto key = [](int number) { return "u" + std::to_string(number); };
  for (int i = 0; i < 1000; ++i)
    put(stores.below, key(i), "");
  // It outgrows its first size, and writes land on both sides of its listing.
  for (int round = 0; round < 100; ++round) {
    put(stores.front, key(round * 37 % 100) + "+", "");
    REQUIRE(stores.front.drain());
    REQUIRE(stores.front.get(key(999 - round)));
  }
  for (int i = 0; i < 1000; ++i)
    REQUIRE((stores.front.get(key(i)) && stores.front.get(key(i % 100) + "+")));
  stores.below.reads = 0;
  for (int i = 1000; i < 2000; ++i)
    REQUIRE_FALSE(stores.front.get(key(i)));
  CHECK(stores.below.reads < 10);
}

TEST_CASE("the filter is built sooner while new keys are read") {
  layers stores{16 << 10, 1 << 20};
  for (int i = 0; i < 1000; ++i)
    put(stores.below, "u" + std::to_string(i), "");
  for (int round = 0; round < 6; ++round) { // of 30 without the reads
    REQUIRE(stores.front.drain());
    stores.below.reads = 0;
    for (int i = 0; i < 50; ++i)
      REQUIRE_FALSE(stores.front.get("u+" + std::to_string(50 * round + i)));
  }
  CHECK(stores.below.reads < 5);
}

TEST_CASE("the filter hides no row of an installed snapshot") {
  layers stores;
  put(stores.below, "u", "copied");
  REQUIRE(stores.below.checkpoint("copy"));
  const auto batch = stores.below.new_batch();
  batch->erase("u");
  REQUIRE(stores.below.write(*batch));
  REQUIRE(stores.front.drain());
  REQUIRE(stores.front.replace_by("copy"));
  CHECK(get(stores.front, "u") == "copied");
}

TEST_CASE("buffered rows are sorted, whatever their common prefixes") {
  std::mt19937 random{1};
  row_table table;
  for (int i = 0; i < 5000; ++i) {
    std::string key(random() % 3 * 60, 'k');
    for (auto length = random() % 12; length > 0; --length)
      key += "\0\0a\xff"[random() % 4];
    table.write({row_change::kind::put, key});
  }
  CHECK(table.sorted() == table.range("", ""));
}

} // namespace write_behind_test
