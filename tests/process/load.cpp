#include "tests/process/load.hpp"

#include "tests/process/steps.hpp"

#include <catch2/catch.hpp>

#include <algorithm>

namespace queen::test {

namespace {

constexpr int writers = 6;

} // namespace

int64_t ms_since(clock_type::time_point start) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(
           clock_type::now() - start)
    .count();
}

bool committed(const api_response& response) {
  return response.status == 200 &&
         response.body.find("\"success\":true") != std::string::npos;
}

load::load(cluster& nodes, ledger& writes, int timeout_seconds)
  : nodes_(nodes), writes_(writes), timeout_seconds_(timeout_seconds) {
  prepare_step_queues(nodes.node(1).connect());
  for (int w = 0; w < writers; ++w)
    threads_.emplace_back([this, w] { write(w); });
}

void load::stop() {
  stopped_ = true;
  for (auto& thread : threads_)
    if (thread.joinable())
      thread.join();
}

std::string load::latencies() {
  std::lock_guard lock{mutex_};
  auto sorted = std::exchange(latencies_ms_, {});
  std::sort(sorted.begin(), sorted.end());
  auto percentile = [&](size_t percent) {
    return sorted.empty()
             ? "-"
             : std::to_string(sorted[(sorted.size() - 1) * percent / 100]);
  };
  return std::to_string(sorted.size()) + " steps, ms: p50 " + percentile(50) +
         ", p99 " + percentile(99) + ", longest " + percentile(100);
}

void load::write(int writer) {
  uint64_t number = 0;
  for (int round = writer; !stopped_; ++round) {
    client api{nodes_.node(round % nodes_.size() + 1).port(), timeout_seconds_};
    for (int i = 0; i < 50 && !stopped_; ++i) {
      auto id = "w" + std::to_string(writer) + "-" + std::to_string(number++);
      auto start = clock_type::now();
      auto response = api.post("/api/v1/transaction", step_body(id, writer));
      bool done = committed(response);
      bool rejected = !response.connected || response.status == 507;
      writes_.note(id, done       ? ledger::outcome::acknowledged
                       : rejected ? ledger::outcome::rejected
                                  : ledger::outcome::unknown);
      if (done) {
        slowest_ = std::max(slowest_.load(), ms_since(start));
        std::lock_guard lock{mutex_};
        latencies_ms_.push_back(ms_since(start));
      } else if (!rejected && response.status != 0 && response.status != 503)
        writes_.complain(id + ": " + response.body);
      if (!done && !rejected) {
        std::lock_guard lock{mutex_};
        last_unknown_ =
          "request " + std::to_string(i + 1) + " of its connection, after " +
          std::to_string(ms_since(start)) +
          " ms: " + std::to_string(response.status) + " " + response.body;
      }
      if (!done) {
        std::this_thread::sleep_for(std::chrono::milliseconds(20));
        break;
      }
    }
  }
}

void wait_for_acknowledgements(const ledger& writes, uint64_t count) {
  // The time limit is for a stall, so it must not grow stricter with the count.
  constexpr uint64_t stride = 50;
  const auto target = writes.acknowledged() + count;
  while (writes.acknowledged() < target) {
    const auto next = std::min(target, writes.acknowledged() + stride);
    REQUIRE(eventually([&] { return writes.acknowledged() >= next; }));
  }
}

void check_everywhere(cluster& nodes, const ledger& writes) {
  for (int id = 1; id <= nodes.size(); ++id) {
    nodes.node(id).wait_until_healthy();
    auto api = nodes.node(id).connect();
    compare_steps(api, writes, writers);
  }
  for (auto& complaint : writes.complaints())
    FAIL_CHECK(complaint);
}

} // namespace queen::test
