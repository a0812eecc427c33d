// Generated runs of a writer that also installs snapshots, a drainer and two
// cancellable readers. Threads switch at every lock of the write buffer and
// around every call of the store below. Reads must be linearizable against a
// map.

#include "persistence/store/memory_only_reads.hpp"
#include "persistence/store/read_cancellation.hpp"
#include "persistence/store/write_behind.hpp"
#include "tests/support/memory_store.hpp"
#include "tests/unit/persistence/store/seeded_threads.hpp"

#include <catch2/catch.hpp>

namespace interleaving_test {

using namespace queen::persistence;
using queen::result;
using queen::test::seeded_threads;
using row_map = memory_volume::rows;

/// Can be cancelled at each step, like RocksDB's.
class cancellable_cursor final : public cursor {
public:
  explicit cancellable_cursor(std::unique_ptr<cursor> rows)
    : rows_(std::move(rows)) {}

  void seek(std::string_view key) override { rows_->seek(key); }
  void seek_for_prev(std::string_view key) override {
    rows_->seek_for_prev(key);
  }
  void next() override { rows_->next(); }
  void prev() override { rows_->prev(); }
  bool valid() const override {
    read_cancellation::check();
    return rows_->valid();
  }
  std::string_view key() const override { return rows_->key(); }
  std::string_view value() const override { return rows_->value(); }

private:
  std::unique_ptr<cursor> rows_;
};

class yielding_store final : public memory_store {
  template <class Call>
  auto yielding(Call call) const {
    threads_.yield(false);
    auto outcome = call();
    threads_.yield(false);
    return outcome;
  }

public:
  /// `replace_by` installs the rows that `snapshot` has then.
  yielding_store(seeded_threads& threads, std::shared_ptr<memory_volume> volume,
                 const row_map& snapshot)
    : memory_store(std::move(volume), "store"), threads_(threads),
      snapshot_(snapshot) {}

  result<void> write(write_batch& batch) override {
    return yielding([&] { return memory_store::write(batch); });
  }
  std::optional<std::string> get(std::string_view key) const override {
    return yielding([&] { return memory_store::get(key); });
  }
  std::unique_ptr<cursor> scan(std::string_view lower,
                               std::string_view upper) const override {
    return std::make_unique<cancellable_cursor>(
      yielding([&] { return memory_store::scan(lower, upper); }));
  }
  result<void> replace_by(const std::string&) override {
    const auto batch = new_batch();
    batch->erase_range("a", "z");
    for (const auto& [key, value] : snapshot_)
      batch->put(key, value);
    return write(*batch);
  }

private:
  seeded_threads& threads_;
  const row_map& snapshot_;
};

/// Table c is cached, f also filtered, and s short-lived.
class generated_run {
public:
  explicit generated_run(uint64_t seed) : threads_(seed) {
    store_.set_scheduler(&threads_);
    const auto until_done = [this](void (generated_run::*step)()) {
      return [this, step] {
        while (versions_.size() <= writes) {
          (this->*step)();
          threads_.yield(threads_.below(2) == 0);
        }
      };
    };
    threads_.run(
      {until_done(&generated_run::write), until_done(&generated_run::drain),
       until_done(&generated_run::read), until_done(&generated_run::read)});
    flush();
  }

  std::vector<std::string> violations;
  std::vector<size_t> versions_read;
  size_t cancellations = 0;

private:
  static constexpr size_t writes = 40;

  std::string any_table() { return {"cfs"[threads_.below(3)]}; }
  std::string any_key() {
    const auto table = any_table();
    return table + std::to_string(threads_.below(keys_per_table_));
  }

  void write() {
    auto rows = versions_.back();
    const auto value = std::to_string(versions_.size());
    const auto batch = store_.new_batch();
    for (auto count = 1 + threads_.below(4); count > 0; --count) {
      const auto key = any_key();
      const auto kind = threads_.below(40);
      if (kind < 20) {
        batch->put(key, rows[key] = value);
      } else if (kind < 36) {
        batch->erase(key);
        rows.erase(key);
      } else if (kind <
                 39) { // more than a scan copies, so that a reader drains
        for (int i = 0; i < 65; ++i)
          batch->erase(key + "-" + std::to_string(i));
      } else {
        const auto end = key.substr(0, 1) + "~";
        batch->erase_range(key, end);
        rows.erase(rows.lower_bound(key), rows.lower_bound(end));
      }
    }
    versions_.push_back(snapshot_ = std::move(rows));
    ENSURE(threads_.below(10) == 0 ? store_.replace_by({})
                                   : store_.write(*batch));
    visible_ = versions_.size() - 1;
  }

  void drain() {
    if (threads_.below(drains_one_in_) != 0)
      return;
    if (threads_.below(4) == 0)
      return flush();
    ENSURE(store_.drain());
  }

  void flush() {
    check("flush", "a", "z", [&] {
      ENSURE(store_.flush());
      return *volume_->durable("store");
    });
  }

  void read() {
    auto checks_left = threads_.below(3) == 0 ? threads_.below(6) : SIZE_MAX;
    const read_cancellation scope{[&] { return checks_left-- == 0; }};
    try {
      threads_.below(2) == 0 ? read_key(any_key()) : read_table(any_table());
    } catch (const read_cancelled&) {
      ++cancellations;
    }
  }

  std::optional<std::string> lookup(const std::string& key) {
    if (threads_.below(4) == 0) {
      const auto row = store_.read(key);
      return row ? std::optional{std::string{row->bytes}} : std::nullopt;
    }
    row_buffer row;
    const auto known = threads_.below(2) == 0 ? store_.get_cached(key, row)
                                              : cache_result::unknown;
    if (known == cache_result::unknown)
      return store_.get(key);
    return known == cache_result::found ? std::optional{row.take()}
                                        : std::nullopt;
  }

  void read_key(const std::string& key) {
    check("lookup", key, key + '\0', [&] {
      row_map found;
      if (const auto value = lookup(key))
        found.emplace(key, *value);
      return found;
    });
  }

  void read_table(const std::string& table) {
    const auto end = table + "~";
    const bool is_index = threads_.below(2) == 0;
    check(is_index ? "scan_index" : "scan", table, end, [&] {
      row_map found;
      const auto rows =
        is_index ? store_.scan_index(table, end) : store_.scan(table, end);
      for (rows->seek(table); rows->valid(); rows->next())
        found.emplace(rows->key(), rows->value());
      return found;
    });
  }

  /// `observe` must return the range as of one version, and none older than
  /// what an operation that ended before it has seen.
  void check(const std::string& operation, const std::string& lower,
             const std::string& upper,
             const std::function<row_map()>& observe) {
    const auto oldest = visible_;
    const auto found = observe();
    for (auto version = oldest; version < versions_.size(); ++version) {
      const auto& rows = versions_[version];
      if (std::equal(found.begin(), found.end(), rows.lower_bound(lower),
                     rows.lower_bound(upper))) {
        visible_ = std::max(visible_, version);
        return versions_read.push_back(version);
      }
    }
    violations.push_back(operation + " of " + lower +
                         " matches no version from " + std::to_string(oldest) +
                         " to " + std::to_string(versions_.size() - 1));
  }

  seeded_threads threads_;
  const size_t keys_per_table_ = 1 + threads_.below(6);
  const size_t drains_one_in_ = size_t{1} << threads_.below(5);
  const size_t buffer_bytes_ = size_t{64} << threads_.below(12);
  std::vector<row_map> versions_{row_map{}}; // after each write that has begun
  size_t visible_ = 0;
  row_map snapshot_;
  std::shared_ptr<memory_volume> volume_ = std::make_shared<memory_volume>();
  write_behind store_{
    std::make_unique<yielding_store>(threads_, volume_, snapshot_),
    buffer_bytes_,
    96 << 10,
    "cf",
    "s",
    "f"};
};

TEST_CASE("the write buffer behaves like a map in generated interleavings") {
  const auto* configured = std::getenv("QUEEN_TEST_INTERLEAVINGS");
  const uint64_t seeds = configured ? std::stoull(configured) : 300;
  size_t cancellations = 0;
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    const generated_run run{seed};
    CAPTURE(seed, run.violations);
    REQUIRE(run.violations.empty());
    cancellations += run.cancellations;
  }
  CHECK(cancellations > 0);
}

TEST_CASE("an interleaving repeats with its seed") {
  const generated_run first{7}, again{7}, other{8};
  CHECK(first.versions_read == again.versions_read);
  CHECK(first.versions_read != other.versions_read);
}

struct cached_store {
  write_behind rows{
    std::make_unique<memory_store>(std::make_shared<memory_volume>(), "store",
                                   row_map{{"c1", "stored"}}),
    1 << 20, 1 << 20, "c"};
};

TEST_CASE_METHOD(cached_store, "every read by key can be cancelled") {
  const read_cancellation cancelled{[] { return true; }};
  row_buffer row;
  CHECK_THROWS_AS(rows.get_cached("c1", row), read_cancelled);
  CHECK_THROWS_AS(rows.get("c1"), read_cancelled);
  CHECK_THROWS_AS(rows.read("c1"), read_cancelled);
}

TEST_CASE_METHOD(cached_store,
                 "a memory-only read fails until the row is cached") {
  const auto from_memory = [&] {
    const memory_only_reads scope;
    return rows.get("c1").value_or("absent");
  };
  CHECK_THROWS_AS(from_memory(), read_needs_disk);
  CHECK(rows.get("c1").has_value());
  CHECK(from_memory() == "stored");
}

} // namespace interleaving_test
