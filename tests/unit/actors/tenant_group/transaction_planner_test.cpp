// Which participants vote on a transaction.

#include "actors/tenant_group/transaction_planner.hpp"

#include "tests/unit/actors/diagnostics/test_node.hpp"

namespace transaction_planner_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;

std::vector<std::string> voter_kinds(test_node& node, transaction command) {
  command.explain = true;
  const auto result = std::get<transaction_reply>(node.execute(command));
  std::vector<std::string> kinds;
  for (const auto& vote : result.votes)
    kinds.push_back(vote.kind);
  return kinds;
}

TEST_CASE("pushes to one partition share a participant, in any order") {
  test_node node;
  CHECK(voter_kinds(node, node.pushes("q", {"a", "b", "a", "a", "b"})) ==
        std::vector<std::string>{"partition", "partition"});
}

TEST_CASE("a transaction that is planned in several slices commits whole") {
  test_node node;
  std::vector<std::string> partitions;
  for (int i = 0; i < 600; ++i)
    partitions.push_back(std::to_string(i % 300));
  const auto result =
    std::get<transaction_reply>(node.execute(node.pushes("q", partitions)));
  REQUIRE(result.pushes.size() == partitions.size());
  CHECK(result.pushes[299].offset == 0);
  CHECK(result.pushes[599].offset == 1);
}

TEST_CASE("an ack of an unknown partition aborts only a transaction") {
  test_node node;
  auto command = node.pushes("q", {});
  command.acks.emplace_back().partition = 12345;
  command.kind = GENERATE(request_kind::transaction, request_kind::ack);
  const auto result = std::get<transaction_reply>(node.execute(command));
  if (command.kind == request_kind::transaction) {
    CHECK(result.reason == abort_reason::rejected_ack);
  } else {
    CHECK(result.reason == abort_reason::none);
    CHECK_FALSE(result.acks.at(0).success);
  }
}

TEST_CASE("only required leases that fence no ack are looked up") {
  uuid acked, other;
  acked.bytes[0] = 1;
  other.bytes[0] = 2;
  transaction command;
  command.acks.emplace_back().lease_id = to_string(acked);
  command.required_leases = {to_string(other), to_string(acked),
                             to_string(other)};
  CHECK(leases_to_find(command) == std::vector<uuid>{other});
}

} // namespace transaction_planner_test
