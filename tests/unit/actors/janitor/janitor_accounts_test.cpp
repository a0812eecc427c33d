// The janitor's part in size limits and in the removal of idle partitions.

#include "actors/domain/stored_rows.hpp"
#include "actors/janitor/janitor_state.hpp"
#include "tests/unit/actors/committed.hpp"

namespace janitor_accounts_test {

using namespace queen;
using namespace queen::domain;
using test::second;

namespace {

constexpr time_us start = 1'000'000 * second;

/// A queue whose messages expire after 10 seconds and are erased after 900.
struct expiring_queue {
  test::committed log;
  time_us now = start;
  actors::janitor_state janitor{log.store(), second, now};
  queue_record record;
  size_t entries = 0, removed_max = 0; // of the janitor; per entry
  uint64_t erased_max = 0;             // bytes per trim

  expiring_queue() {
    record.id = 1;
    record.name = "q";
    record.options.max_wait_time_seconds = 10;
    record.options.dedup_window_seconds = 0;
  }
  void apply(std::vector<effect> effects) {
    janitor.applied(log.apply(std::move(effects), now), now);
  }
  void configure(uint32_t idle_seconds, uint64_t bytes_max = 0) {
    record.options.idle_partition_seconds = idle_seconds;
    record.options.max_stored_bytes = bytes_max;
    apply({put_queue{record, false}});
  }
  void push(partition_id id, size_t bytes = 10) {
    stored_message message;
    message.transaction_id = "x";
    message.payload = slice::own(std::string(bytes - 1, '1'));
    apply(
      {ensure_partition{1, id, std::to_string(id)}, append{1, id, {message}}});
  }
  void run_until(int64_t seconds) {
    for (const auto end = start + seconds * second; now < end;) {
      now = std::clamp(janitor.next_step(), now, end);
      auto effects = janitor.step(now);
      for (const auto& change : effects)
        if (const auto* trim = std::get_if<trim_partition>(&change))
          erased_max = std::max(erased_max, trim->erased_bytes);
        else if (const auto* removal = std::get_if<erase_partitions>(&change))
          removed_max = std::max(removed_max, removal->partitions.size());
      if (effects.empty())
        continue;
      ++entries;
      apply(std::move(effects));
    }
  }
  size_t partitions() {
    const auto prefix = key::partitions_of(1);
    return log.store().list_keys(prefix, key::prefix_end(prefix), 9999).size();
  }
  uint64_t stored_bytes() {
    const auto row = read_row<queue_accounts>(log.store(), key::accounts(1));
    REQUIRE(row.value().knows_bytes());
    return row->stored_bytes;
  }
};

} // namespace

TEST_CASE_METHOD(expiring_queue, "idle partitions: one is removed after both "
                                 "the dedup window and the idle time") {
  const auto idle_seconds = GENERATE(60U, 1000U);
  const auto due = std::max(idle_seconds, 900U);
  configure(idle_seconds);
  push(7);
  run_until(due - 1);
  CHECK(partitions() == 1);
  run_until(due + 2);
  CHECK(partitions() == 0);
  entries = 0;
  run_until(due + 100);
  CHECK(entries == 0);
}

TEST_CASE_METHOD(expiring_queue, "idle partitions: a push restarts the wait") {
  configure(1000);
  push(7);
  run_until(950);
  push(7);
  run_until(1949);
  CHECK(partitions() == 1);
  run_until(1952);
  CHECK(partitions() == 0);
}

TEST_CASE_METHOD(expiring_queue, "idle partitions: those that predate the "
                                 "option are removed in bounded entries") {
  configure(0);
  for (partition_id id = 1; id <= 1100; ++id)
    push(id);
  run_until(1000);
  CHECK(partitions() == 1100);
  configure(60);
  run_until(1003);
  CHECK(partitions() == 0);
  CHECK(removed_max <= 512);
}

TEST_CASE_METHOD(expiring_queue, "stored bytes: rows count until erased") {
  configure(0, 1 << 20);
  push(7, 10);
  run_until(500);
  push(7, 30);
  run_until(899);
  CHECK(stored_bytes() == 40);
  run_until(902);
  CHECK(stored_bytes() == 30);
  run_until(1402);
  CHECK(stored_bytes() == 0);
}

TEST_CASE_METHOD(expiring_queue, "stored bytes: a large trim is split") {
  configure(0, 1 << 20);
  for (int i = 0; i < 6; ++i)
    push(7, 1 << 20);
  run_until(500);
  push(7, 30);
  run_until(902);
  CHECK(stored_bytes() == 30);
  CHECK(erased_max == 4 << 20);
}

TEST_CASE_METHOD(expiring_queue, "stored bytes: older data is counted even "
                                 "without retention") {
  record.options.max_wait_time_seconds = 0;
  configure(0);
  push(7, 10);
  push(8, 30);
  configure(0, 1 << 20);
  run_until(100);
  CHECK(stored_bytes() == 40);
  CHECK(entries == 1);
}

TEST_CASE_METHOD(expiring_queue, "stored bytes: hidden rows are erased after "
                                 "retention is turned off") {
  configure(60, 1 << 20);
  push(7, 10);
  run_until(100);
  push(8, 30);
  record.options.max_wait_time_seconds = 0;
  configure(60, 1 << 20);
  run_until(899);
  CHECK(stored_bytes() == 40);
  run_until(903);
  CHECK(stored_bytes() == 30);
  CHECK(partitions() == 1);
}

} // namespace janitor_accounts_test
