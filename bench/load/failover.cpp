// Each worker pushes numbered messages to its own partition, one at a time, and
// sends one again until it is in; meanwhile the node that leads is killed,
// again and again. At the end every partition is read back: what was answered
// is there, once and in order.

#include "bench/load/scenario.hpp"

#include <algorithm>
#include <deque>
#include <memory>
#include <stdexcept>

namespace queen::bench {

namespace {

constexpr double period = 5;  // seconds from one kill to the next
constexpr double absence = 2; // that the killed node stays away

class failover {
public:
  failover(const settings& s, const rig& watch, outcome& out)
    : s_(s), watch_(watch), out_(out), queue_(fresh_name("failover")),
      payload_(payload_of(s.payload_bytes)),
      sent_(static_cast<size_t>(s.workers)) {}

  void run();
  void verify();

private:
  awaitable<void> work(size_t worker);
  awaitable<bool> push(std::unique_ptr<connection>& c, const std::string& body);
  awaitable<void> kill();

  const settings& s_;
  const rig& watch_;
  outcome& out_;
  std::string queue_, payload_;
  asio::io_context io_{1};
  std::vector<uint64_t> sent_; // by worker
  clock::time_point start_, last_;
  clock::duration longest_{};
  int kills_ = 0;
};

// False: it may be in or not. A connection that broke is gone.
awaitable<bool> failover::push(std::unique_ptr<connection>& c,
                               const std::string& body) {
  try {
    auto response = co_await c->post("/api/v1/push", body);
    if (response.status == 503)
      co_return false;
    expect(response, 201, "\"status\":");
    co_return response.body.find("\"error\"") == response.body.npos;
  } catch (const boost::system::system_error&) {
    c.reset();
  }
  co_return false;
}

awaitable<void> failover::work(size_t worker) {
  constexpr auto pause = std::chrono::milliseconds(10);
  std::unique_ptr<connection> c;
  auto partition = std::to_string(worker);
  for (auto node = worker; seconds_since(start_) < s_.seconds;) {
    std::string body = "{\"items\":[";
    append_item(body, queue_, partition, payload_,
                partition + "-" + std::to_string(sent_[worker]));
    body.append("]}");
    auto began = clock::now();
    for (bool in = false; !in;) {
      if (!c)
        c = connection::try_to(io_, s_.nodes[node++ % s_.nodes.size()]);
      in = c && co_await push(c, body);
      if (!in)
        co_await sleep_until(clock::now() + pause);
    }
    ++sent_[worker];
    out_.count(1, began);
    longest_ = std::max(longest_, clock::now() - last_);
    last_ = clock::now();
  }
}

awaitable<void> failover::kill() {
  auto after = [this](double seconds) {
    return start_ + std::chrono::duration_cast<clock::duration>(
                      std::chrono::duration<double>(seconds));
  };
  for (double at = period / 2; at + period / 2 <= s_.seconds; at += period) {
    co_await sleep_until(after(at));
    watch_.kill_leader();
    ++kills_;
    co_await sleep_until(after(at + absence));
    watch_.revive();
  }
}

void failover::run() {
  watch_.begin();
  start_ = last_ = clock::now();
  for (size_t i = 0; i < sent_.size(); ++i)
    spawn(io_, work(i));
  spawn(io_, kill());
  io_.run();
  out_.seconds = seconds_since(start_);
  watch_.end();
  out_.extra["kills"] = kills_;
  out_.extra["longest_silence_ms"] =
    static_cast<double>(micros(longest_)) / 1000;
}

void failover::verify() {
  size_t next = 0;
  until_done(s_, 4, [&](connection& c) -> awaitable<uint64_t> {
    if (next == sent_.size())
      co_return 0;
    auto partition = next++;
    auto found = co_await read_ids(c, queue_, std::to_string(partition));
    bool right = found.size() == sent_[partition];
    for (size_t i = 0; right && i < found.size(); ++i)
      right = found[i] == std::to_string(partition) + "-" + std::to_string(i);
    if (!right)
      throw std::runtime_error(
        "partition " + std::to_string(partition) + " has " +
        std::to_string(found.size()) + " messages, not the " +
        std::to_string(sent_[partition]) + " that were acknowledged, in order");
    co_return 1;
  });
}

} // namespace

outcome run_failover(const settings& s, const rig& watch) {
  outcome out;
  failover all{s, watch, out};
  all.run();
  all.verify();
  return out;
}

} // namespace queen::bench
