#include "actors/replication/log_writer/sync_monitor.hpp"

#include <catch2/catch.hpp>

namespace sync_monitor_test {

namespace {

constexpr int64_t ms = 1000;

struct timed_disk {
  void sync(int count, int64_t duration_us, uint64_t bytes = 0) {
    for (int i = 0; i < count; ++i) {
      monitor.on_started(now_us, bytes);
      monitor.on_finished(now_us += duration_us);
    }
  }
  bool is_slow() const { return monitor.is_slow(now_us); }

  queen::actors::sync_monitor monitor;
  int64_t now_us = 0;
};

} // namespace

TEST_CASE_METHOD(timed_disk, "a disk is slow after five slow syncs in a row") {
  sync(4, 900 * ms);
  sync(1, 149 * ms);
  sync(4, 150 * ms);
  CHECK_FALSE(is_slow());
  sync(1, 150 * ms);
  CHECK(is_slow());
}

TEST_CASE_METHOD(timed_disk, "a sync that hangs makes the disk slow before it "
                             "returns") {
  monitor.on_started(0, 0);
  CHECK_FALSE(monitor.is_slow(999 * ms));
  CHECK(monitor.is_slow(1000 * ms));
  monitor.on_finished(1001 * ms);
  CHECK(monitor.is_slow(1002 * ms));
}

TEST_CASE_METHOD(timed_disk, "large writes do not make a disk slow") {
  sync(10, 1500 * ms, 16 << 20);
  CHECK_FALSE(is_slow());
}

TEST_CASE_METHOD(timed_disk, "a slow disk recovers through fast syncs, not by "
                             "being idle") {
  sync(5, 200 * ms);
  now_us += 3'600'000 * ms;
  CHECK(is_slow());
  sync(1, 200 * ms);
  sync(99, 100 * ms);
  CHECK(is_slow());
  sync(1, 100 * ms);
  CHECK_FALSE(is_slow());
  sync(1, 200 * ms);
  CHECK_FALSE(is_slow());
}

} // namespace sync_monitor_test
