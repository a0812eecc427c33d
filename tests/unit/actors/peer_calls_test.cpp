#include "actors/tenant_group/peer_calls.hpp"

#include <catch2/catch.hpp>

using namespace queen;
using namespace queen::actors;

namespace {

// A node whose connection has just ended while one of its pops was in flight.
struct lost_node {
  std::vector<domain::reply_to> returned; // batches that are on their way back
  std::vector<uint64_t> epochs;
  std::shared_ptr<peer_calls> calls = std::make_shared<peer_calls>(
    0, [] { return peer_link_actor{}; },
    [this](auto, auto done, uint64_t epoch) {
      returned.push_back(std::move(done));
      epochs.push_back(epoch);
    });
  std::shared_ptr<const domain::command> pop =
    std::make_shared<const domain::command>(domain::pop{});
  static constexpr uint64_t number = 256;

  lost_node() {
    CHECK(calls->begin(number, pop, 7));
    CHECK(calls->disconnected() == std::vector{pop});
  }
  // Asking ends it, as a client that goes.
  bool open() const { return calls->forget(number) != nullptr; }
};

domain::pop_reply batch() {
  domain::pop_reply out;
  out.partitions.emplace_back();
  return out;
}

} // namespace

TEST_CASE("a pop of a node that is gone is given up, and only once") {
  lost_node f;
  CHECK(f.calls->disconnected().empty());
  f.calls->deliver(lost_node::number, domain::pop_reply{});
  CHECK_FALSE(f.open());
  CHECK(f.returned.empty());
}

TEST_CASE("what such a pop took all the same goes back before it comes again") {
  lost_node f;
  f.calls->deliver(lost_node::number, batch());
  REQUIRE(f.returned.size() == 1);
  CHECK_FALSE(f.calls->begin(lost_node::number + 1, f.pop)); // too early
  f.returned[0](domain::extend_reply{});
  CHECK_FALSE(f.open());
  CHECK(f.calls->begin(lost_node::number + 2, f.pop));
}

TEST_CASE("after a lost link only the same leadership releases the lease") {
  lost_node f;
  const bool client_left = GENERATE(false, true);
  if (client_left)
    f.calls->forget(lost_node::number);
  f.calls->deliver(lost_node::number, batch());
  CHECK(f.epochs == std::vector<uint64_t>{client_left ? 0U : 7U});
  f.returned.at(0)(domain::extend_reply{});
}

TEST_CASE("a node that is back in time gets the batch") {
  lost_node f;
  CHECK_FALSE(f.calls->begin(lost_node::number + 1, f.pop));
  f.calls->deliver(lost_node::number, batch());
  CHECK(f.returned.empty());
  CHECK_FALSE(f.open());
}

TEST_CASE("a batch for a client that has gone goes back from here") {
  lost_node f;
  uint64_t second = 512;
  CHECK(f.calls->begin(second, f.pop));
  CHECK(f.calls->forget(second) == f.pop);
  f.calls->deliver(second, batch());
  REQUIRE(f.returned.size() == 1);
  f.returned[0](domain::extend_reply{});
  CHECK_FALSE(f.calls->forget(second));
}

TEST_CASE("other calls of a node that is gone go on") {
  lost_node f;
  auto push = std::make_shared<const domain::command>(domain::transaction{});
  CHECK(f.calls->begin(512, push));
  CHECK(f.calls->disconnected().empty());
}
