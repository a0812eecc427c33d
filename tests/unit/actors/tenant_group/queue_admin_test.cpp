// How the leader creates, configures and deletes queues.

#include "tests/unit/actors/diagnostics/test_node.hpp"

namespace queue_admin_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;

std::optional<queue_summary> summary_of(test_node& node,
                                        const std::string& queue) {
  return std::get<describe_queue_reply>(
           node.execute(describe_queue{default_tenant(), queue}))
    .queue;
}

bool erase(test_node& node, const std::string& queue) {
  return std::get<delete_queue_reply>(
           node.execute(delete_queue{default_tenant(), queue, ""}))
    .existed;
}

TEST_CASE("a queue that only an aborted transaction pushed to never existed") {
  test_node node;
  auto command = node.pushes("q", {"p"});
  command.acks.emplace_back().partition = 12345;
  REQUIRE(std::get<transaction_reply>(node.execute(command)).reason ==
          abort_reason::rejected_ack);
  CHECK_FALSE(summary_of(node, "q"));
  CHECK_FALSE(erase(node, "q"));
}

TEST_CASE("a queue that is deleted and pushed to again is a new, empty one") {
  test_node node;
  node.push("q", {"a", "b"});
  const auto old_id = summary_of(node, "q").value().queue.id;
  CHECK(erase(node, "q"));
  CHECK_FALSE(erase(node, "q"));
  node.push("q", {"a"});
  const auto recreated = summary_of(node, "q").value();
  CHECK(recreated.queue.id != old_id);
  CHECK(recreated.messages == 1);
}

TEST_CASE("encryption cannot be enabled on a leader without a key") {
  test_node node;
  configure_queue command;
  command.tenant = default_tenant();
  command.queue = "q";
  command.options.push_back({"encryptionEnabled", false, 1, ""});
  CHECK(std::get<error>(node.execute(command)).code == errc::bad_option);
  CHECK_FALSE(summary_of(node, "q"));
}

TEST_CASE("retention erases messages while the disk is above its limit") {
  test_node node;
  configure_queue command;
  command.tenant = default_tenant();
  command.queue = "q";
  command.options.push_back({"retentionEnabled", false, 1, ""});
  command.options.push_back({"retentionSeconds", false, 60, ""});
  command.options.push_back({"dedupWindowSeconds", false, 60, ""});
  REQUIRE_FALSE(std::holds_alternative<error>(node.execute(command)));
  node.push("q", {"a", "b"});
  auto message_rows = [&] {
    return node.node().store(0).list_keys("a", "b", SIZE_MAX).size();
  };
  REQUIRE(message_rows() == 2);
  node.node().set_storage_full(true);
  REQUIRE(std::get<error>(node.execute(node.pushes("q", {"a"}))).code ==
          errc::storage_full);
  for (int minute = 0; minute < 30; ++minute) // rows stay for at least 15
    node.advance(std::chrono::minutes{1});
  CHECK(message_rows() == 0);
}

TEST_CASE("on a full disk a queue can be changed, but not created") {
  test_node node;
  node.push("q", {"a"});
  node.node().set_storage_full(true);
  domain::configure_queue command;
  command.tenant = default_tenant();
  command.queue = "q";
  command.options.push_back({"retentionEnabled", false, 1, ""});
  CHECK(std::get<domain::configure_reply>(node.execute(command))
          .queue.options.retention_enabled);
  command.queue = "new";
  CHECK(std::get<error>(node.execute(command)).code == errc::storage_full);
}

} // namespace queue_admin_test
