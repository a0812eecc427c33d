// What a standalone node does when a client abandons its request.

#include "tests/unit/actors/diagnostics/test_node.hpp"

namespace standalone_router_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;

TEST_CASE("cancelling a pop releases its lease") {
  test_node node;
  node.push("q", {"p"});
  auto new_pop = [&] {
    pop request;
    request.request_id = node.pushes("q", {}).request_id;
    request.tenant = default_tenant();
    request.queue = "q";
    return request;
  };
  auto leased = [&](const pop& request) {
    return std::get<pop_reply>(node.execute(request)).partitions.size();
  };
  const auto abandoned = new_pop();
  REQUIRE(leased(abandoned) == 1);
  REQUIRE(leased(new_pop()) == 0);
  const auto done = std::make_shared<test_node::port>();
  caf::anon_send(
    node.node().tenant_group_of(0),
    cancel_request{std::make_shared<const command>(abandoned), {done, 1}});
  node.run();
  CHECK_FALSE(std::holds_alternative<error>(done->reply.value()));
  CHECK(leased(new_pop()) == 1);
}

} // namespace standalone_router_test
