// The order in which concurrent transactions reach a tenant's keys.

#include "tests/unit/actors/diagnostics/test_node.hpp"

namespace kv_actor_test {

using namespace queen::domain;
using queen::actors::test_node;

TEST_CASE("race: a write does not overtake a prefix read that waits") {
  test_node node;
  node.push("q", {"p"});
  auto send = [&](kv_op_kind kind, const std::string& key, bool sets_timer) {
    auto request = node.pushes("q", {});
    auto& op = request.kv.emplace_back();
    op.kind = kind;
    op.ns = "n";
    op.key = key;
    op.value = slice::own("1");
    op.limit = 10;
    if (sets_timer) {
      auto& timer = request.timers.emplace_back();
      timer.queue = timer.timer_key = "q";
      timer.delay_us = second_us;
      timer.payload = op.value;
    }
    auto receiver = std::make_shared<test_node::port>();
    node.send(request, receiver);
    node.run();
    return receiver;
  };
  node.disk_hangs = true;
  send(kv_op_kind::put, "a", true);
  send(kv_op_kind::put, "b", true); // waits for the timer, and the read for it
  const auto reader = send(kv_op_kind::get_prefix, "", false);
  const auto writer = send(kv_op_kind::put, "c", false);
  node.disk_hangs = false;
  node.run();
  CHECK(
    std::get<transaction_reply>(reader->reply.value()).kv.at(0).rows.size() ==
    2);
  CHECK(std::get<transaction_reply>(writer->reply.value()).kv.at(0).applied);
}

} // namespace kv_actor_test
