// When commands on which no participant votes get their replies.

#include "tests/unit/actors/diagnostics/test_node.hpp"

namespace leader_log_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;

TEST_CASE("a reply that writes nothing waits for the proposals before it") {
  test_node node;
  node.push("q", {"p"});
  node.disk_hangs = true;
  const auto first = std::make_shared<test_node::port>();
  const auto second = std::make_shared<test_node::port>();
  node.send(delete_queue{default_tenant(), "q", ""}, first);
  node.send(delete_queue{default_tenant(), "q", ""}, second);
  node.run();
  CHECK_FALSE(first->reply);
  CHECK_FALSE(second->reply);
  node.disk_hangs = false;
  node.run();
  CHECK(std::get<delete_queue_reply>(first->reply.value()).existed);
  CHECK_FALSE(std::get<delete_queue_reply>(second->reply.value()).existed);
}

} // namespace leader_log_test
