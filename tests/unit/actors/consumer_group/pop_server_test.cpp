// Pops on a whole node: what they find, and what their entries wait for.

#include "actors/consumer_group/open_pop.hpp"
#include "tests/unit/actors/tenant_group/slow_node.hpp"

namespace pop_server_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;
using namespace std::chrono_literals;

TEST_CASE("open pop: a busy lease ends its hold on the sync") {
  serve_pop request{std::make_shared<const pop>(), {}};
  request.hold = std::make_shared<sync_hold>(proposer_actor{});
  const std::weak_ptr hold = request.hold;
  open_pop open{std::move(request)};
  const std::vector<group_action> actions{start_claim{1, 10, 1, 1},
                                          start_claim{1, 11, 1, 1},
                                          start_claim{2, 12, 1, 1}};
  route_claim route;
  open.begin_round(actions, route);
  REQUIRE(route.targets.size() == 2);
  claim_reply delayed{1, 10, 0, claims::not_before{5}};
  CHECK(!open.add_reply(delayed, [](auto&) {}));
  CHECK(!hold.expired());
  claim_reply busy{1, 11, 0, claims::lease_busy{}};
  CHECK(open.add_reply(busy, [](auto&) {}));
  CHECK(hold.expired());
}

TEST_CASE_METHOD(slow_node, "pop server: a lease reports that its queued "
                            "transactions have ended") {
  push("q", {"p", "p"});
  const auto first = std::get<pop_reply>(execute(pop_of_group("g", 1)));
  // Repeated acks reserve the lease, but do not move its cursor.
  for (int i = 0; i < 3; ++i) {
    auto repeated = pushes("results", {"1"});
    auto& ack = repeated.acks.emplace_back();
    ack.transaction_id = first.partitions.at(0).messages.at(0).transaction_id;
    ack.partition = first.partitions[0].id;
    ack.group = "g";
    begin(repeated);
  }
  auto request = pop_of_group("g");
  request.wait = true;
  const auto waiting = begin(request);
  CHECK(finish<pop_reply>(waiting).partitions.at(0).messages.size() == 1);
}

TEST_CASE_METHOD(slow_node, "pop server: a planned partition is delivered with "
                            "its name, once it is durable") {
  push("q", {"old"});
  auto request = pop_of_group("g");
  request.mode = subscription_mode::from_new;
  request.wait = true;
  const auto waiting = begin(request);
  resume_disk();
  begin(pushes("q", {"new"}));
  CHECK(!waiting->reply);
  CHECK(finish<pop_reply>(waiting).partitions.at(0).partition == "new");
  CHECK(consume("g").empty());
}

TEST_CASE_METHOD(slow_node, "pop server: a group that starts in the future "
                            "gets no planned message") {
  push("q", {"old"});
  auto request = pop_of_group("g");
  request.mode = subscription_mode::timestamp;
  request.from = INT64_MAX;
  request.wait = true;
  const auto waiting = begin(request);
  resume_disk();
  finish<transaction_reply>(begin(pushes("q", {"old", "new"})));
  CHECK(!waiting->reply);
}

TEST_CASE_METHOD(slow_node,
                 "candidate loader: a long scan tries the recently "
                 "used partitions first",
                 "[long]") {
  std::vector<std::string> names;
  for (int i = 0; i < 18 * candidate_scan::slice_rows; ++i)
    names.push_back(std::to_string(i));
  push("q", names);
  advance(1s);
  auto request = pop_of_group("g");
  request.mode = subscription_mode::timestamp;
  request.from = 1'700'000'001'500'000; // between the two pushes
  // The second displaces the first from the sample.
  push("q", {names[names.size() - 1 - candidate_scan::slice_rows]});
  push("q", {names.back()});
  CHECK(std::get<pop_reply>(execute(request)).partitions.at(0).partition ==
        names.back());
  CHECK(consume("g").size() == 1);
}

} // namespace pop_server_test
