// The order of commands that conflict without sharing a participant.

#include "tests/unit/actors/tenant_group/slow_node.hpp"

namespace sequencer_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;
using namespace std::chrono_literals;

transaction ensure_timer(slow_node& node, std::string payload) {
  auto command = node.empty_transaction();
  auto& timer = command.timers.emplace_back();
  timer.queue = "q";
  timer.timer_key = "t";
  timer.message_id = command.request_id;
  timer.payload = slice::own(std::move(payload));
  timer.ensure = true;
  timer.delay_us = second_us;
  timer.recurs.emplace().every_us = 60 * second_us;
  return command;
}

TEST_CASE_METHOD(slow_node, "sequencer: a queue is created as defined unless "
                            "the push that planned it commits") {
  const bool aborts = GENERATE(false, true);
  begin(ensure_timer(*this, "1")); // delays the vote on the next one
  auto creator = pushes("q", {"p"});
  creator.timers = ensure_timer(*this, "2").timers;
  creator.timers[0].beyond_horizon = aborts;
  begin(creator);
  auto definition = options({{"unordered", 1}});
  definition.create_only = true;
  const auto creation = begin(definition);
  const auto later_push = begin(pushes("q", {"p"}));
  const auto reply = finish<configure_reply>(creation);
  CHECK(reply.created == aborts);
  CHECK(reply.queue.options.unordered == aborts);
  CHECK(finish<transaction_reply>(later_push).reason == abort_reason::none);
}

TEST_CASE_METHOD(slow_node, "sequencer: a namespace's first watch lists its "
                            "keys even without a timeout") {
  auto write = empty_transaction();
  auto& put = write.kv.emplace_back();
  put.kind = kv_op_kind::put;
  put.ns = put.key = "a";
  put.value = slice::own("1");
  execute(write);
  watch_keys watch;
  watch.tenant = default_tenant();
  watch.ns = GENERATE("a", "empty");
  watch.timeout_ms = 0;
  const auto pending = begin(watch);
  advance(1s);
  CHECK(finish<watch_reply>(pending).rows.empty() == (watch.ns == "empty"));
}

TEST_CASE_METHOD(slow_node, "sequencer: no timer brings a deleted queue back") {
  push("q", {"p"});
  execute(ensure_timer(*this, "1"));
  SECTION("if it fires during the deletion") {}
  SECTION("if its fire waits for another request") {
    begin(ensure_timer(*this, "2"));
    begin(ensure_timer(*this, "3"));
    advance(2s);
  }
  const auto deletion = begin(command_for_queue<delete_queue>());
  advance(2s);
  CHECK(finish<delete_queue_reply>(deletion).existed);
  advance(120s);
  CHECK_FALSE(has_rows("Q"));
  CHECK_FALSE(has_rows("t"));
}

TEST_CASE_METHOD(slow_node,
                 "sequencer: a step's timer after a deletion stays") {
  push("q", {"p"});
  execute(ensure_timer(*this, "1"));
  begin(command_for_queue<delete_queue>());
  commit_steps request;
  request.steps.emplace_back().body = ensure_timer(*this, "2");
  const auto reply = finish<steps_reply>(begin(request));
  CHECK(std::get<transaction_reply>(reply.results.at(0)).timers.at(0).status ==
        timer_status::scheduled);
  advance(2s);
  CHECK(consume("g") == std::vector<std::string>{"2"});
}

TEST_CASE_METHOD(slow_node, "sequencer: a fire has the contents of earlier "
                            "ensures, and later ones cannot starve it") {
  execute(ensure_timer(*this, "1"));
  begin(ensure_timer(*this, "2"));
  advance(2s);
  begin(ensure_timer(*this, "3"));
  resume_disk();
  CHECK(consume("g") == std::vector<std::string>{"2"});
}

TEST_CASE_METHOD(slow_node,
                 "sequencer: a removed dead letter is not replayed") {
  push("q", {"p"});
  auto request = pop_of_group("g");
  request.auto_ack = false;
  dead_letter(std::get<pop_reply>(execute(request)));
  auto all = command_for_queue<replay_dead_letters>();
  all.to = INT64_MAX;
  all.dry_run = true;
  REQUIRE(std::get<replays_reply>(execute(all)).matched == 1);
  all.dry_run = false;
  SECTION("after a deletion") {
    begin(command_for_queue<delete_queue>());
  }
  SECTION("after a purge") {
    begin(command_for_queue<remove_dead_letters>());
  }
  const auto replay = finish<replays_reply>(begin(all));
  CHECK(replay.matched == 0);
  CHECK(replay.moved == 0);
  CHECK(consume("g").empty());
}

TEST_CASE_METHOD(slow_node, "sequencer: a pause outlasts its queue, even for "
                            "a pop during the deletion") {
  auto pause = command_for_queue<pause_group>();
  pause.group = GENERATE(std::string{"g"}, std::string{queue_mode_group});
  pause.paused = true;
  push("q", {"p"});
  consume(pause.group);
  execute(pause);
  advance(700s); // unloads the group
  begin(command_for_queue<delete_queue>());
  begin(pop_of_group(pause.group));
  resume_disk();
  push("q", {"p"});
  CHECK(consume(pause.group).empty());
  pause.paused = false;
  execute(pause);
  CHECK(consume(pause.group).size() == 1);
}

TEST_CASE_METHOD(slow_node,
                 "sequencer: a purge does not count a replayed letter") {
  push("q", {"p"});
  auto request = pop_of_group("g");
  request.auto_ack = false;
  dead_letter(std::get<pop_reply>(execute(request)));
  auto all = command_for_queue<replay_dead_letters>();
  all.to = INT64_MAX;
  const auto replay = begin(all);
  CHECK(finish<count_reply>(begin(command_for_queue<remove_dead_letters>()))
          .count == 0);
  CHECK(finish<replays_reply>(replay).moved == 1);
}

TEST_CASE_METHOD(
  slow_node,
  "sequencer: a deleted group keeps no cursor of a claim in flight") {
  consume("g");
  push("q", {"p"});
  begin(pop_of_group("g"));
  auto deletion = command_for_queue<move_group>();
  deletion.group = "g";
  deletion.to = group_target::nowhere;
  if (GENERATE(false, true))
    deletion.queue.reset();
  CHECK(finish<count_reply>(begin(deletion)).count == 1);
  CHECK_FALSE(has_rows("c"));
}

TEST_CASE("sequencer: a queue has a bounded number of consumer groups") {
  slow_node node{1, [](node_settings& settings) {
                   settings.limits.groups_per_queue_max = 2;
                 }};
  node.push("q", {"p"});
  node.begin(node.pop_of_group("a"));
  node.begin(node.pop_of_group("b"));
  CHECK(node.finish<error>(node.begin(node.pop_of_group("c"))).code ==
        errc::bad_request);
  CHECK(node.consume(queue_mode_group).size() == 1);

  auto move = slow_node::command_for_queue<move_group>();
  move.group = "c";
  CHECK(std::holds_alternative<error>(node.execute(move)));
  move.group = "a";
  CHECK(std::holds_alternative<count_reply>(node.execute(move)));
  move.to = group_target::nowhere;
  node.execute(move);
  CHECK(node.consume("c").size() == 1);
}

} // namespace sequencer_test
