// Which claims the deletion of a consumer group holds back.

#include "actors/tenant_group/claim_gate.hpp"
#include "actors/tenant_group/lock_keys.hpp"

#include <catch2/catch.hpp>

namespace claim_gate_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;

// The queue can be created, or replaced, while the deletion waits for its turn.
TEST_CASE("a group's deletion holds back its claims in any queue of the name") {
  row_locks locks{[](const lock_key&) {}};
  claim_gate gate{nullptr, locks};
  move_group deletion;
  deletion.queue = "q";
  deletion.group = "g";
  deletion.to = group_target::nowhere;
  locks.lock(deletion_key(deletion).value());

  const auto id = GENERATE(queue_id{1}, queue_id{2});
  const auto is_declined = [&](const char* name, const char* group) {
    queue_record queue;
    queue.id = id;
    queue.name = name;
    route_claim claim;
    claim.group = group;
    claim.request.ticket = 1;
    return std::holds_alternative<claim_gate::declined>(
      gate.decide(claim, queue, 1));
  };
  CHECK(is_declined("q", "g"));
  CHECK_FALSE(is_declined("q", "other"));
  CHECK_FALSE(is_declined("other", "g"));
}

} // namespace claim_gate_test
