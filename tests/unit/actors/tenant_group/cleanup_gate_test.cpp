// Retention and expiry, while requests that need the same rows are in flight.

#include "tests/unit/actors/tenant_group/slow_node.hpp"

namespace cleanup_gate_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;
using namespace std::chrono_literals;

struct consumed_queue : slow_node {
  consumed_queue() {
    execute(
      options({{"retentionEnabled", 1}, {"completedRetentionSeconds", 3}}));
    push("q", {"p", "p", "p"});
    REQUIRE(consume("first").size() == 3);
  }

  static move_group rewind() {
    auto seek = command_for_queue<move_group>();
    seek.group = "first";
    seek.to = group_target::time;
    return seek;
  }
};

TEST_CASE_METHOD(
  consumed_queue,
  "cleanup: retention waits for a group whose first pop is in flight") {
  const auto group =
    GENERATE(std::string{"late"}, std::string{queue_mode_group});
  begin(pop_of_group(group, 1));
  advance(5s);
  resume_disk();
  CHECK(consume(group).size() == 2);
  advance(5s);
  CHECK(consume("too late").empty());
}

TEST_CASE_METHOD(consumed_queue,
                 "cleanup: retention waits for a seek in flight") {
  begin(rewind());
  advance(5s);
  resume_disk();
  CHECK(consume("first").size() == 3);
}

TEST_CASE_METHOD(
  consumed_queue,
  "cleanup: retention that is being turned off removes nothing") {
  begin(options({{"retentionEnabled", 0}}));
  advance(5s);
  resume_disk();
  CHECK(consume("late").size() == 3);
}

TEST_CASE_METHOD(slow_node, "cleanup: a leased message keeps its row") {
  execute(options({{"retentionEnabled", 1}, {"retentionSeconds", 4000}}));
  consume("g");
  push("q", {"p"});
  advance(3990s);
  auto request = pop_of_group("g");
  request.auto_ack = false;
  SECTION("if its claim precedes the trim") {
    const auto claim = begin(request);
    advance(20s);
    dead_letter(finish<pop_reply>(claim));
    CHECK(has_rows("d"));
  }
  SECTION("so a later claim gets only what the trim leaves") {
    push("q", {"p"});
    disk_hangs = true;
    advance(20s);
    const auto batch = finish<pop_reply>(begin(request));
    CHECK(batch.partitions.at(0).messages.at(0).offset == 1);
  }
}

transaction key_operation(slow_node& node, kv_op_kind kind,
                          uint32_t ttl_seconds = 0) {
  auto command = node.empty_transaction();
  auto& op = command.kv.emplace_back();
  op.kind = kind;
  op.ns = op.key = "k";
  op.value = slice::own("1");
  op.ttl_seconds = ttl_seconds;
  return command;
}

transaction acquire(slow_node& node, uint32_t ttl_seconds) {
  auto command = key_operation(node, kv_op_kind::get);
  command.kv[0].ns = "queen-locks";
  auto& lock = command.kv[0].lock.emplace();
  lock.kind = lock_kind::acquire;
  lock.owner = "owner";
  lock.ttl_seconds = ttl_seconds;
  return command;
}

watch_keys watch(std::string ns, version_t after = 0) {
  return {default_tenant(), std::move(ns), {}, {}, after};
}

TEST_CASE_METHOD(
  slow_node,
  "cleanup: a lock whose extension is in flight stays held for its watchers") {
  execute(acquire(*this, 4));
  const auto held = std::get<watch_reply>(execute(watch("queen-locks")));
  // The extension waits at the timer wheel for an entry on the stalled disk.
  auto blocker = empty_transaction();
  blocker.timers.emplace_back().delay_us = 600 * second_us;
  auto extension = acquire(*this, 600);
  extension.timers = blocker.timers;
  begin(blocker);
  const auto extended = begin(extension);
  const auto old_watcher = begin(watch("queen-locks", held.next));
  advance(6s);
  const auto new_watcher = begin(watch("queen-locks"));
  CHECK(finish<transaction_reply>(extended).kv.at(0).lock.value().already);
  CHECK_FALSE(old_watcher->reply);
  CHECK(finish<watch_reply>(new_watcher).rows.size() == 1);
}

TEST_CASE_METHOD(
  slow_node,
  "cleanup: the first watch of a namespace learns of a removal in flight") {
  const auto written = std::get<transaction_reply>(
    execute(key_operation(*this, kv_op_kind::put, 4)));
  const auto request = watch("k", written.kv.at(0).version);
  SECTION("by a request") {
    begin(key_operation(*this, kv_op_kind::erase));
    CHECK(finish<watch_reply>(begin(request)).rows.at(0).deleted);
  }
  SECTION("by a sweep") {
    disk_hangs = true;
    advance(6s);
    CHECK(finish<watch_reply>(begin(request)).reset);
  }
}

} // namespace cleanup_gate_test
