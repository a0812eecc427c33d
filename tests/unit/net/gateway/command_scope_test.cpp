// What the scope check does with ids that the store does not know.

#include "net/gateway/command_scope.hpp"
#include "tests/support/memory_store.hpp"

#include <catch2/catch.hpp>

namespace command_scope_test {

namespace {

using namespace queen;

result<net::scoped_command> check(domain::command command) {
  const domain::token_scope scope{{.queues = std::vector<std::string>{"a"}}};
  const persistence::memory_store store{
    std::make_shared<persistence::memory_volume>(), "store"};
  return net::check_command_scope(
    scope, std::make_shared<domain::command>(std::move(command)), store);
}

} // namespace

TEST_CASE("an ack cannot reach a partition created after the scope check") {
  domain::commit_steps steps;
  auto& transaction = steps.steps.emplace_back().body;
  transaction.acks.emplace_back().partition = 7;
  const auto single = check(transaction), batch = check(steps);
  REQUIRE((single && batch));
  CHECK((single->has_unknown_ids && batch->has_unknown_ids));
  CHECK(std::get<domain::transaction>(*single->command).acks[0].partition == 0);
  CHECK(std::get<domain::commit_steps>(*batch->command)
          .steps[0]
          .body.acks[0]
          .partition == 0);
}

TEST_CASE("a lease that only fences an ack need not be known") {
  const auto lease = to_string(domain::make_uuid_v7(1, 2, 3));
  domain::transaction transaction;
  transaction.required_leases = {lease};
  CHECK(check(transaction)->has_unknown_ids);
  transaction.acks.emplace_back().lease_id = lease;
  CHECK_FALSE(check(transaction)->has_unknown_ids);
}

TEST_CASE("a worker's step is checked on the I/O thread, and a scan is not") {
  const domain::token_scope scope{{.groups = std::vector<std::string>{"g"}}};
  domain::transaction step;
  step.required_leases = {to_string(domain::make_uuid_v7(1, 2, 3))};
  CHECK_FALSE(net::is_quick_to_check(scope, step));
  step.acks.emplace_back().lease_id = step.required_leases[0];
  CHECK(net::is_quick_to_check(scope, step));
  CHECK_FALSE(net::is_quick_to_check(scope, domain::extend_lease{}));
}

TEST_CASE("a command without a scope rule is denied") {
  const auto outcome = check(domain::raise_format{});
  REQUIRE_FALSE(outcome);
  CHECK(outcome.reason().code == errc::scope_denied);
}

} // namespace command_scope_test
