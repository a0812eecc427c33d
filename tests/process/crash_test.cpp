// kill -9 in a loop under load: what was answered is there, what was refused is
// not, and no transaction is there in part. QUEEN_TEST_KILLS=50 for the full
// run.

#include "tests/process/steps.hpp"

#include "tests/support/file_contents.hpp"

#include <catch2/catch.hpp>

#include <atomic>
#include <condition_variable>
#include <filesystem>
#include <fstream>
#include <thread>

namespace crash_test {

using namespace queen::test;
namespace fs = std::filesystem;

namespace {

constexpr int writers = 8;

// Where writers wait while there is no node, or while what it has is compared.
class gate {
public:
  /// The port to write to; 0: stop.
  uint16_t enter() {
    std::unique_lock lock{mutex_};
    changed_.wait(lock, [this] { return open_ || over_; });
    inside_ += !over_;
    return over_ ? 0 : port_;
  }
  void leave() {
    std::lock_guard lock{mutex_};
    --inside_;
    changed_.notify_all();
  }
  bool is_open() const { return open_; }
  void open(uint16_t port) {
    std::lock_guard lock{mutex_};
    port_ = port;
    open_ = true;
    changed_.notify_all();
  }
  /// Returns when nobody is inside.
  void close() {
    std::unique_lock lock{mutex_};
    open_ = false;
    changed_.wait(lock, [this] { return inside_ == 0; });
  }
  void end() {
    std::lock_guard lock{mutex_};
    over_ = true;
    changed_.notify_all();
  }

private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::atomic<bool> open_{false};
  bool over_ = false;
  int inside_ = 0;
  uint16_t port_ = 0;
};

void write_on(gate& door, ledger& book, int writer) {
  uint64_t number = 0;
  std::string last;
  while (auto port = door.enter()) {
    client api{port};
    while (door.is_open()) {
      auto id = "w" + std::to_string(writer) + "-" + std::to_string(number++);
      auto got = api.post("/api/v1/transaction", step_body(id, writer));
      bool done = got.body.find("\"success\":true") != std::string::npos;
      book.note(id, got.status == 200 && done ? ledger::outcome::acknowledged
                                              : ledger::outcome::unknown);
      if (got.status == 0)
        break;
      if (!done)
        book.complain(id + ": " + got.body);
      // A step whose gate is lost: its pushes must be nowhere.
      if (number % 5 == 0 && !last.empty()) {
        auto no = "no-" + id;
        auto lost = step_body(no, writer);
        auto marker = lost.rfind(no);
        lost.replace(marker, no.size(), last);
        book.note(no, ledger::outcome::rejected);
        got = api.post("/api/v1/transaction", lost);
        if (got.status == 0)
          break;
        if (got.body.find("kv_precondition") == std::string::npos)
          book.complain(no + ": " + got.body);
      }
      if (done)
        last = id;
    }
    door.leave();
  }
}

// Where the newest segment ends, as a write that the power cut short.
void tear_log(const std::string& directory) {
  fs::path newest;
  for (auto& entry : fs::directory_iterator{directory + "/data/log"}) {
    auto name = entry.path().filename().string();
    if (name.rfind("segment-", 0) == 0 && name.size() == 28 &&
        (newest.empty() || entry.path() > newest))
      newest = entry.path();
  }
  std::fstream file{newest, std::ios::in | std::ios::out | std::ios::binary};
  auto last = last_nonzero_byte(file_contents(newest));
  REQUIRE(last != std::string::npos);
  auto at = (last / 8 + 2) * 8;
  file.seekp(static_cast<std::streamoff>(at));
  file << "the head of a record that was never written to its end";
}

} // namespace

TEST_CASE("kill -9 under load loses nothing and leaves nothing in part") {
  broker node;
  prepare_step_queues(node.connect());
  gate door;
  ledger book;
  std::vector<std::thread> threads;
  for (int w = 0; w < writers; ++w)
    threads.emplace_back([&, w] { write_on(door, book, w); });
  auto kills = scale("KILLS", 8);
  for (uint64_t round = 0; round < kills; ++round) {
    auto wanted = book.acknowledged() + 100 + 37 * (round % 5);
    door.open(node.port());
    for (int i = 0; i < 60000 && book.acknowledged() < wanted; ++i)
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    node.kill();
    door.close();
    if (round % 3 == 1)
      tear_log(node.directory());
    node.start();
    auto api = node.connect();
    CHECK(book.acknowledged() >= wanted);
    compare_steps(api, book, writers);
  }
  door.end();
  for (auto& t : threads)
    t.join();
  for (auto& c : book.complaints())
    FAIL_CHECK(c);
}

} // namespace crash_test
