// How the leader pauses and seeks consumer groups.

#include "tests/unit/actors/tenant_group/slow_node.hpp"

namespace subscription_admin_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;

/// Pops with autoAck, and returns the number of messages.
size_t consume(test_node& node) {
  pop command;
  command.request_id = node.pushes("q", {}).request_id;
  command.tenant = default_tenant();
  command.queue = "q";
  command.group = "g";
  command.mode = subscription_mode::all;
  command.partitions = 64;
  command.auto_ack = true;
  const auto result = std::get<pop_reply>(node.execute(command));
  size_t messages = 0;
  for (const auto& partition : result.partitions)
    messages += partition.messages.size();
  return messages;
}

bool set_paused(test_node& node, bool paused) {
  return std::get<count_reply>(
           node.execute(pause_group{default_tenant(), "g", "q", paused, ""}))
    .found;
}

TEST_CASE("only a subscribed group can be paused, and it resumes in place") {
  test_node node;
  node.push("q", {"a"});
  CHECK_FALSE(set_paused(node, true));
  CHECK(consume(node) == 1);
  CHECK(set_paused(node, true));
  node.push("q", {"a", "b"});
  CHECK(consume(node) == 0);
  CHECK(set_paused(node, false));
  CHECK(consume(node) == 2);
}

TEST_CASE("a seek moves the cursors that its dry run reported") {
  test_node node;
  node.push("q", {"a", "a", "b"});
  REQUIRE(consume(node) == 3);
  move_group seek;
  seek.tenant = default_tenant();
  seek.group = "g";
  seek.queue = "q";
  seek.to = group_target::time;
  seek.at = 1;
  seek.dry_run = true;
  CHECK(std::get<seek_preview_reply>(node.execute(seek)).redelivered == 3);
  CHECK(consume(node) == 0);
  seek.dry_run = false;
  CHECK(std::get<count_reply>(node.execute(seek)).count == 2);
  CHECK(consume(node) == 3);
}

TEST_CASE("a push is served between the parts of a large seek") {
  constexpr size_t partition_count = 320;
  test_node node{1, [](node_settings& settings) {
                   settings.limits.partitions_per_part = 32;
                 }};
  std::vector<std::string> partitions;
  for (size_t i = 0; i < partition_count; ++i)
    partitions.push_back(std::to_string(i));
  node.push("q", partitions);
  node.push("other", {"p"});
  REQUIRE(consume(node) > 0);
  move_group seek;
  seek.tenant = default_tenant();
  seek.group = "g";
  seek.queue = "q";
  seek.to = group_target::end;

  struct push_port : test_node::port {
    std::shared_ptr<test_node::port> seek = std::make_shared<test_node::port>();
    bool overtook_seek = false;
    void deliver(uint64_t request, domain::reply value) override {
      overtook_seek = !seek->reply;
      test_node::port::deliver(request, std::move(value));
    }
  };
  const auto push = std::make_shared<push_port>();
  node.send(seek, push->seek);
  node.send(node.pushes("other", {"p"}), push);
  node.run();
  CHECK(std::holds_alternative<transaction_reply>(push->reply.value()));
  CHECK(push->overtook_seek);
  CHECK(std::get<count_reply>(push->seek->reply.value()).found);
  CHECK(consume(node) == 0);
}

TEST_CASE(
  "a seek within the limit is one entry; a larger one has small parts") {
  constexpr size_t limit = 1024;
  const auto partition_count = GENERATE(size_t{1000}, size_t{2048});
  test_node node{1, [](node_settings& settings) {
                   settings.limits.partitions_per_part = limit;
                 }};
  std::vector<std::string> partitions;
  for (size_t i = 0; i < partition_count; ++i)
    partitions.push_back(std::to_string(i));
  node.push("q", partitions);
  REQUIRE(consume(node) > 0);
  move_group seek;
  seek.tenant = default_tenant();
  seek.group = "g";
  seek.queue = "q";
  seek.to = group_target::end;
  const auto& committed = node.node().status(0).commit;
  const auto before = committed.load();
  CHECK(std::get<count_reply>(node.execute(seek)).count == partition_count);
  const auto entries = committed.load() - before;
  if (partition_count < limit)
    CHECK(entries == 1);
  else
    CHECK(entries > 4 * partition_count / limit);
  CHECK(consume(node) == 0);
}

TEST_CASE_METHOD(slow_node,
                 "race: a first pop keeps the start of a seek in flight") {
  push("q", {"old"});
  auto seek = command_for_queue<move_group>();
  seek.group = "g";
  seek.to = group_target::time;
  begin(seek);
  begin(pushes("q", {"new"}));
  auto first = pop_of_group("g");
  first.mode = subscription_mode::from_new;
  first.partitions = 2;
  CHECK(finish<pop_reply>(begin(first)).partitions.size() == 2);
  const auto stored = read_row<group_record>(
    node().store(0), key::group(default_tenant(), "q", "g"));
  CHECK(stored.value().mode != subscription_mode::from_new);
}

} // namespace subscription_admin_test
