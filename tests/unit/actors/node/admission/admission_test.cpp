#include "actors/node/admission/admission.hpp"
#include "actors/node/admission/readiness.hpp"

#include <catch2/catch.hpp>

namespace admission_test {

using namespace queen;
using actors::admission;

namespace {

constexpr int64_t second = 1'000'000;

/// Logs admission's decisions: `+id` submitted, `-bytes` cancelled, and error
/// codes.
struct recording_delegate : admission::delegate {
  void send_to_core(uint64_t id, const admission::pending_request&) override {
    log += " +" + std::to_string(id);
  }
  void cancel(const admission::pending_request& request,
              uint64_t done) override {
    log += " -" + std::to_string(request.bytes);
    cancellations.push_back(done);
  }
  void reject(admission::pending_request&, const error& reason) override {
    log += " " + std::string{to_string(reason.code)};
  }
  bool has_leader(uint32_t group) const override { return group == 0; }
  int64_t steady_us() const override { return 0; }
  std::string take_log() { return std::exchange(log, {}); }

  std::string log;
  std::vector<uint64_t> cancellations; // ids to complete
};

std::unique_ptr<admission::pending_request> request_of(uint64_t bytes,
                                                       uint32_t group = 0) {
  auto out = std::make_unique<admission::pending_request>();
  out->command = std::make_shared<const domain::command>(domain::transaction{});
  out->bytes = bytes;
  out->group = group;
  return out;
}

std::unique_ptr<admission::pending_request> long_poll(uint64_t bytes = 0) {
  domain::pop pop;
  pop.wait = true;
  pop.timeout_ms = 5000;
  auto out = request_of(bytes);
  out->command = std::make_shared<const domain::command>(std::move(pop));
  return out;
}

} // namespace

TEST_CASE("a request over the memory budget is held, then rejected") {
  recording_delegate recorder;
  admission requests{{100}, recorder};
  requests.admit(request_of(80));
  requests.admit(request_of(30));
  requests.admit(request_of(10)); // would fit, but may not overtake
  requests.admit(request_of(0));  // needs no memory
  CHECK(recorder.take_log() == " +1 +4");
  CHECK(requests.complete(1));
  CHECK(recorder.take_log() == " +2 +3");
  requests.admit(request_of(90));
  requests.tick(second - 1);
  CHECK(recorder.take_log() == "");
  requests.tick(second);
  CHECK(recorder.take_log() == " overloaded");
}

TEST_CASE(
  "a seek of a whole queue gets twenty timeouts while there is a leader") {
  recording_delegate recorder;
  admission requests{{.fair = false}, recorder};
  auto admit_seek = [&](uint32_t group, std::optional<std::string> partition) {
    domain::move_group seek;
    seek.partition = std::move(partition);
    auto request = request_of(0, group);
    request->command = std::make_shared<const domain::command>(std::move(seek));
    requests.admit(std::move(request));
  };
  admit_seek(0, std::nullopt);
  admit_seek(0, "p");
  admit_seek(1, std::nullopt);
  recorder.take_log();
  requests.tick(30 * second);
  CHECK(recorder.take_log() == " -0 timeout -0 no_leader");
  for (int64_t timeouts = 2; timeouts < 20; ++timeouts)
    requests.tick(timeouts * 30 * second);
  CHECK(recorder.take_log() == "");
  requests.tick(600 * second);
  CHECK(recorder.take_log() == " -0 timeout");
}

TEST_CASE("a disconnect removes a held request") {
  recording_delegate recorder;
  admission requests{{100}, recorder};
  requests.admit(request_of(80));
  requests.admit(request_of(60));
  requests.admit(request_of(20));
  requests.on_disconnect(2);
  CHECK(recorder.take_log() == " +1 +3");
  CHECK(requests.complete(1));
  CHECK(requests.complete(3));
  CHECK(recorder.take_log() == "");
  CHECK(requests.idle());
}

TEST_CASE("an abandoned request is kept until the broker core replies") {
  recording_delegate recorder;
  admission requests{{100}, recorder};
  requests.admit(request_of(7));
  requests.on_disconnect(1);
  requests.on_disconnect(1);
  CHECK(recorder.take_log() == " +1 -7");
  CHECK_FALSE(requests.idle());
  auto abandoned = requests.complete(1);
  REQUIRE(abandoned);
  CHECK(abandoned->stage == admission::pending_request::state::abandoned);
  CHECK_FALSE(requests.complete(1));
  CHECK_FALSE(requests.idle());
  REQUIRE(recorder.cancellations.size() == 1);
  CHECK(requests.complete(recorder.cancellations[0]));
  CHECK(requests.idle());
}

TEST_CASE("the cancellation of an undelivered response is tracked") {
  recording_delegate recorder;
  admission requests{{100}, recorder};
  requests.admit(request_of(7));
  auto done = requests.complete(1);
  CHECK(requests.idle());
  requests.on_undelivered(done->command, done->group);
  CHECK_FALSE(requests.idle());
  REQUIRE(recorder.cancellations.size() == 1);
  CHECK(requests.complete(recorder.cancellations[0]));
  CHECK(requests.idle());
}

TEST_CASE("a request times out with timeout or no_leader") {
  recording_delegate recorder;
  admission requests{{100}, recorder};
  requests.admit(request_of(1));
  requests.admit(request_of(2, 1));
  requests.admit(long_poll(3));
  recorder.take_log();
  requests.tick(30 * second - 1);
  CHECK(recorder.take_log() == "");
  requests.tick(30 * second);
  CHECK(recorder.take_log() == " -1 timeout -2 no_leader");
  requests.tick(34 * second);
  CHECK(recorder.take_log() == "");
  requests.tick(35 * second);
  CHECK(recorder.take_log() == " -3 timeout");
}

TEST_CASE("a drain rejects long polls and serves other requests") {
  recording_delegate recorder;
  admission requests{{100}, recorder};
  requests.admit(request_of(90));
  requests.admit(long_poll());
  requests.admit(long_poll(50)); // held
  CHECK(recorder.take_log() == " +1 +2");
  requests.drain();
  CHECK(recorder.take_log() == " -0 shutting_down shutting_down");
  requests.admit(long_poll());
  CHECK(recorder.take_log() == " shutting_down");
  requests.admit(request_of(5));
  CHECK(recorder.take_log() == " +6");
}

TEST_CASE("requests that need the whole budget run one at a time") {
  recording_delegate recorder;
  admission requests{{1000}, recorder};
  const auto admit_large = [&] {
    auto request = request_of(10);
    request->working_bytes = 5000;
    requests.admit(std::move(request));
  };
  requests.admit(long_poll(10));
  admit_large();
  requests.admit(request_of(10));
  admit_large();
  CHECK(recorder.take_log() == " +1 +2 +3");
  CHECK(requests.complete(2));
  CHECK(recorder.take_log() == " +4");
}

TEST_CASE("partial bodies leave memory for complete requests") {
  auto budget = std::make_shared<memory_budget>(100);
  memory_budget::allocation slow, other, complete;
  int notified = 0;
  budget->on_release(&notified, [&] { ++notified; });
  CHECK(memory_budget::reserve_partial(budget, slow, 70));
  CHECK_FALSE(memory_budget::reserve_partial(budget, other, 10));
  CHECK(memory_budget::reserve_request(budget, complete, 25));
  CHECK(budget->used() == 95);
  complete.release();
  CHECK(notified == 1);
  // A sole body always fits.
  slow.release();
  CHECK(notified == 1); // no reservation has failed since
  CHECK(memory_budget::reserve_partial(budget, other, 500));
  CHECK(memory_budget::reserve_request(budget, other, 500));
  CHECK(budget->used() == 500);
  other.release();
  CHECK(budget->used() == 0);
}

TEST_CASE("requests are held while unsent responses fill the budget") {
  recording_delegate recorder;
  admission requests{{100}, recorder};
  memory_budget::allocation slow, other;
  memory_budget::charge_response(requests.budget(), slow, 60);
  memory_budget::charge_response(requests.budget(), other, 60);
  requests.admit(long_poll());
  requests.admit(request_of(10)); // may not overtake
  CHECK(recorder.take_log() == "");
  memory_budget::charge_response(requests.budget(), slow,
                                 30); // the client has read some
  requests.tick(1);
  CHECK(recorder.take_log() == " +1 +2");
}

TEST_CASE("a node is ready when it has caught up, and while it keeps up") {
  actors::readiness node{1, 5 * second};
  node.observe(0, {false, true, 0, 0}, 0);
  CHECK(node.not_ready_reason() == "a raft group has no leader with a quorum");
  node.observe(0, {true, false, 100, 10}, second);
  CHECK(node.not_ready_reason() ==
        "this node has not caught up with the others yet");
  node.observe(0, {true, true, 100, 100}, 3 * second);
  CHECK(node.not_ready_reason().empty());
  // Once caught up, it may lag up to the limit.
  node.observe(0, {true, true, 150, 100}, 4 * second);
  node.observe(0, {true, true, 160, 149}, 9 * second);
  CHECK(node.not_ready_reason().empty());
  node.observe(0, {true, true, 170, 149}, 10 * second);
  CHECK(node.not_ready_reason() == "applying lags behind committing");
  CHECK(node.lag_us() == 6 * second);
  node.observe(0, {true, true, 170, 150}, 11 * second);
  CHECK(node.not_ready_reason().empty());
}

} // namespace admission_test
