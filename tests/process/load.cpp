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

bool committed(const answer& got) {
  return got.status == 200 &&
         got.body.find("\"success\":true") != std::string::npos;
}

load::load(cluster& nodes, ledger& book, int patience_seconds)
  : nodes_(nodes), book_(book), patience_seconds_(patience_seconds) {
  for (int w = 0; w < writers; ++w)
    threads_.emplace_back([this, w] { write(w); });
}

void load::stop() {
  over_ = true;
  for (auto& t : threads_)
    if (t.joinable())
      t.join();
}

std::string load::latencies() {
  std::lock_guard lock{mutex_};
  auto all = std::exchange(took_, {});
  std::sort(all.begin(), all.end());
  auto ms = [&](size_t percent) {
    return all.empty() ? "-"
                       : std::to_string(all[(all.size() - 1) * percent / 100]);
  };
  return std::to_string(all.size()) + " steps, ms: p50 " + ms(50) + ", p99 " +
         ms(99) + ", longest " + ms(100);
}

void load::write(int writer) {
  uint64_t number = 0;
  for (int turn = writer; !over_; ++turn) {
    client api{nodes_.node(turn % nodes_.size() + 1).port(), patience_seconds_};
    for (int i = 0; i < 50 && !over_; ++i) {
      auto id = "w" + std::to_string(writer) + "-" + std::to_string(number++);
      auto start = clock_type::now();
      auto got = api.post("/api/v1/transaction", step_body(id, writer));
      bool done = committed(got);
      bool refused = !got.heard || got.status == 507;
      book_.note(id, done      ? ledger::fate::answered
                     : refused ? ledger::fate::refused
                               : ledger::fate::unknown);
      if (done) {
        slowest_ = std::max(slowest_.load(), ms_since(start));
        std::lock_guard lock{mutex_};
        took_.push_back(ms_since(start));
      } else if (!refused && got.status != 0 && got.status != 503)
        book_.complain(id + ": " + got.body);
      if (!done && !refused) {
        std::lock_guard lock{mutex_};
        last_unknown_ = "call " + std::to_string(i + 1) +
                        " of its connection, after " +
                        std::to_string(ms_since(start)) +
                        " ms: " + std::to_string(got.status) + " " + got.body;
      }
      if (!done) {
        std::this_thread::sleep_for(std::chrono::milliseconds(20));
        break;
      }
    }
  }
}

void wait_for_answers(const ledger& book, uint64_t more) {
  auto wanted = book.answered() + more;
  REQUIRE(eventually([&] { return book.answered() >= wanted; }));
}

void check_everywhere(cluster& nodes, const ledger& book) {
  for (int id = 1; id <= nodes.size(); ++id) {
    nodes.node(id).wait_until_healthy();
    auto api = nodes.node(id).connect();
    compare_steps(api, book, writers);
  }
  for (auto& c : book.complaints())
    FAIL_CHECK(c);
}

} // namespace queen::test
