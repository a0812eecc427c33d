#include "actors/tenant_group/inflight_requests.hpp"

#include <catch2/catch.hpp>

namespace inflight_requests_test {

using namespace queen;
using namespace queen::actors;

namespace {

struct client : domain::reply_port {
  void deliver(uint64_t request, domain::reply answer) override {
    answers.emplace_back(request, std::move(answer));
  }
  std::vector<std::pair<uint64_t, domain::reply>> answers;
};

struct fixture {
  std::shared_ptr<client> port = std::make_shared<client>();
  int came_back = 0, at_once = 0;
  inflight_requests calls{1000,
                          [this](bool now) { ++(now ? at_once : came_back); }};

  std::shared_ptr<const domain::command> add(uint64_t number) {
    auto what = std::make_shared<const domain::command>(domain::list_queues{});
    calls.add({what, {port, number}, false}, 0);
    return what;
  }
};

domain::reply verdict() {
  return domain::delete_queue_reply{true};
}
domain::reply no_verdict() {
  return error{errc::retry, ""};
}

} // namespace

TEST_CASE("calls go out in the order in which they came, once") {
  fixture f;
  auto first = f.add(1), second = f.add(2);
  auto sent = f.calls.send_waiting(7, 0);
  REQUIRE(sent.size() == 2);
  CHECK(sent[0].command == first);
  CHECK(sent[1].command == second);
  CHECK_FALSE(sent[0].is_retry);
  CHECK(f.calls.send_waiting(7, 0).empty());
  f.calls.deliver(sent[1].number, verdict());
  REQUIRE(f.port->answers.size() == 1);
  CHECK(f.port->answers[0].first == 2);
}

TEST_CASE("only a large request fails after its second leader") {
  fixture f;
  f.add(1);
  domain::transaction large;
  large.pushes.emplace_back().payload = domain::slice::own(
    std::string(inflight_requests::large_request_bytes, '1'));
  f.calls.add({std::make_shared<const domain::command>(large), {f.port, 2}}, 0);
  for (const raft::node_id leader : {7, 8}) {
    CHECK(f.calls.send_waiting(leader, 0).size() == 2);
    f.calls.on_leader_lost();
    f.calls.recall_from(leader);
  }
  CHECK(f.calls.send_waiting(9, 0).size() == 1);
  REQUIRE(f.port->answers.size() == 1);
  CHECK(f.port->answers[0].first == 2);
  CHECK(std::get<error>(f.port->answers[0].second).code == errc::retry);
}

TEST_CASE("a call without a verdict waits again and is marked so") {
  fixture f;
  f.add(1);
  auto sent = f.calls.send_waiting(7, 0);
  f.calls.deliver(sent[0].number, no_verdict());
  CHECK(f.came_back == 1);
  CHECK(f.port->answers.empty());
  f.calls.resume();
  auto again = f.calls.send_waiting(8, 0);
  REQUIRE(again.size() == 1);
  CHECK(again[0].is_retry);
  // The first sending has nothing to say about the second.
  f.calls.deliver(sent[0].number, no_verdict());
  CHECK(f.calls.send_waiting(9, 0).empty());
  // Not even a verdict: what one leader refused another may have carried out.
  f.calls.deliver(sent[0].number, verdict());
  CHECK(f.port->answers.empty());
  f.calls.deliver(again[0].number, verdict());
  CHECK(f.port->answers.size() == 1);
}

TEST_CASE("a new request does not end the pause of returned ones") {
  fixture f;
  const auto returned = f.add(1), cancelled = f.add(2);
  for (const auto& sent : f.calls.send_waiting(7, 0))
    f.calls.deliver(sent.number, no_verdict());
  const auto added = f.add(3);
  auto sent = f.calls.send_waiting(7, 0);
  REQUIRE(sent.size() == 1);
  CHECK(sent[0].command == added);
  CHECK(f.calls.any_waiting());
  f.calls.cancel(cancelled.get());
  f.calls.resume();
  sent = f.calls.send_waiting(7, 0);
  REQUIRE(sent.size() == 1);
  CHECK(sent[0].command == returned);
  CHECK_FALSE(f.calls.any_waiting());
}

TEST_CASE("a verdict that comes before a call is sent anew is one") {
  fixture f;
  f.add(1);
  auto sent = f.calls.send_waiting(7, 0);
  f.calls.recall_from(7);
  f.calls.deliver(sent[0].number, verdict());
  CHECK(f.port->answers.size() == 1);
  CHECK_FALSE(f.calls.any_waiting());
}

TEST_CASE("only what is with a node is recalled from it") {
  fixture f;
  f.add(1);
  f.calls.send_waiting(7, 0);
  f.add(2);
  f.calls.send_waiting(8, 0);
  f.calls.recall_from(7);
  CHECK(f.calls.any_waiting());
  auto sent = f.calls.send_waiting(8, 0);
  REQUIRE(sent.size() == 1);
  CHECK(sent[0].is_retry);
}

TEST_CASE("whoever waits is refused; whoever is being judged is not") {
  fixture f;
  f.add(1);
  f.calls.send_waiting(7, 0);
  f.add(2);
  f.calls.reject_waiting({errc::no_leader, ""});
  REQUIRE(f.port->answers.size() == 1);
  CHECK(f.port->answers[0].first == 2);
  CHECK_FALSE(f.calls.any_waiting());
}

TEST_CASE("a forgotten call says where it was") {
  fixture f;
  auto what = f.add(1);
  auto sent = f.calls.send_waiting(7, 0);
  auto was = f.calls.cancel(what.get());
  REQUIRE(was);
  CHECK(was->first == 7);
  CHECK(attempt_number::request_of(was->second) ==
        attempt_number::request_of(sent[0].number));
  CHECK_FALSE(f.calls.cancel(what.get()));
}

TEST_CASE("a dropped reply_to answers retry, an answered one is silent") {
  auto port = std::make_shared<client>();
  {
    domain::reply_to dropped{port, 1};
    domain::reply_to answered{port, 2};
    auto copy = answered;
    copy(verdict());
    answered(verdict());
  }
  REQUIRE(port->answers.size() == 2);
  CHECK(port->answers[0].first == 2);
  CHECK(port->answers[1].first == 1);
  CHECK(std::get<error>(port->answers[1].second).code == errc::retry);
}

TEST_CASE("who has waited with one leader does not begin anew with the next") {
  fixture f;
  domain::pop pop;
  pop.wait = true;
  pop.timeout_ms = 30'000;
  f.calls.add(
    {std::make_shared<const domain::command>(pop), {f.port, 1}, false},
    1'000'000);
  auto wait_ms = [&](int64_t now) {
    auto sent = f.calls.send_waiting(7, now);
    f.calls.recall_from(7);
    return std::get<domain::pop>(*sent.at(0).command).timeout_ms;
  };
  CHECK(wait_ms(1'000'000) == 30'000);
  CHECK(wait_ms(11'000'000) == 20'000);
  CHECK(wait_ms(99'000'000) == 50); // a look at what is there
}

// -- pops whose client has gone -----------------------------------------------

namespace {

struct gone_pop : fixture {
  domain::pop pop;
  std::shared_ptr<const domain::command> what;

  gone_pop() {
    pop.request_id.bytes[15] = 7;
    pop.wait = true;
    what = std::make_shared<const domain::command>(pop);
    calls.add({what, {port, 1}, false}, 0);
  }
  static domain::reply batch() {
    domain::pop_reply out;
    out.partitions.emplace_back();
    return out;
  }
  void forget() { calls.cancel(what.get(), {port, 2}); }
  bool is_over() const {
    return !port->answers.empty() && port->answers.back().first == 2;
  }
  // Whether what is sent next frees the pop's lease.
  uint64_t gives_back() {
    auto sent = calls.send_waiting(8, 0);
    REQUIRE(sent.size() == 1);
    auto& end = std::get<domain::extend_lease>(*sent[0].command);
    CHECK(end.lease_id == to_string(pop.request_id));
    CHECK(end.seconds == 0u);
    return sent[0].number;
  }
};

} // namespace

TEST_CASE("a batch that crosses the client's end goes back") {
  gone_pop f;
  auto sent = f.calls.send_waiting(7, 0);
  f.forget();
  CHECK_FALSE(f.is_over());
  f.calls.deliver(sent.at(0).number, gone_pop::batch());
  CHECK(f.at_once == 1);
  auto number = f.gives_back();
  CHECK_FALSE(f.is_over());
  f.calls.deliver(number, domain::extend_reply{});
  CHECK(f.is_over());
}

TEST_CASE("a pop that was cancelled in time has nothing to give back") {
  gone_pop f;
  auto sent = f.calls.send_waiting(7, 0);
  f.forget();
  f.calls.deliver(sent.at(0).number, domain::pop_reply{});
  CHECK(f.is_over());
  CHECK_FALSE(f.calls.any_waiting());
}

TEST_CASE("what a lost leader may have given goes back through the next one") {
  gone_pop f;
  auto sent = f.calls.send_waiting(7, 0);
  SECTION("its client goes, and then the leader") {
    f.forget();
    f.calls.deliver(sent.at(0).number, no_verdict());
    f.calls.resume();
  }
  SECTION("its client goes while nobody leads") {
    f.calls.recall_from(7);
    f.forget();
  }
  SECTION("its client was told that nobody leads") {
    f.calls.recall_from(7);
    f.calls.reject_waiting({errc::no_leader, ""});
  }
  f.calls.deliver(f.gives_back(), domain::extend_reply{});
  CHECK_FALSE(f.calls.any_waiting());
}

TEST_CASE("a pop that no leader has seen is just forgotten") {
  gone_pop f;
  f.forget();
  CHECK(f.is_over());
  CHECK_FALSE(f.calls.any_waiting());
  CHECK_FALSE(f.calls.cancel(f.what.get()));
}

} // namespace inflight_requests_test
