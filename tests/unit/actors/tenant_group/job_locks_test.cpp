// Work on one job's name while other work on it is stored or in flight.

#include "tests/unit/actors/tenant_group/slow_node.hpp"

namespace job_locks_test {

using namespace queen;
using namespace queen::actors;
using namespace queen::domain;
using namespace std::chrono_literals;

/// Every request is about the job "p/7".
struct job_node : slow_node {
  job_node() {
    execute(options({{"unordered", 1}}));
    consume("sender");
  }

  transaction plain() {
    auto command = pushes("q", {"p"});
    command.kind = request_kind::push;
    command.pushes[0].transaction_id = "7";
    return command;
  }
  transaction delayed() {
    auto command = empty_transaction();
    auto& timer = command.timers.emplace_back();
    timer.queue = "q";
    timer.timer_key = "p/7";
    timer.partition = "p";
    timer.txn = "7";
    timer.message_id = command.request_id;
    timer.payload = slice::own("2");
    timer.ensure = true;
    timer.delay_us = second_us;
    return command;
  }
  cancel_job cancellation() {
    auto command = command_for_queue<cancel_job>();
    command.request_id = empty_transaction().request_id;
    command.name = "p/7";
    return command;
  }
  static replay_dead_letters replay_to_all() {
    auto command = command_for_queue<replay_dead_letters>();
    command.to = INT64_MAX;
    return command;
  }
  void fail_in_audit() {
    auto request = pop_of_group("audit");
    request.auto_ack = false;
    dead_letter(std::get<pop_reply>(execute(request)));
  }
};

TEST_CASE_METHOD(job_node, "jobs: a push repeats a schedule in flight") {
  begin(delayed());
  CHECK(finish<transaction_reply>(begin(plain())).pushes.at(0).duplicate);
  advance(2s);
  CHECK(consume("sender") == std::vector<std::string>{"2"});
}

TEST_CASE_METHOD(job_node, "jobs: a schedule repeats a message in flight") {
  SECTION("of a push") {
    begin(plain());
  }
  SECTION("of a timer") {
    execute(delayed());
    disk_hangs = true;
    advance(2s);
  }
  CHECK(finish<transaction_reply>(begin(delayed())).timers.at(0).status ==
        timer_status::kept);
  CHECK_FALSE(has_rows("t"));
  CHECK(consume("sender").size() == 1);
}

TEST_CASE_METHOD(job_node, "jobs: a push runs after a cancellation in flight") {
  execute(delayed());
  begin(cancellation());
  CHECK_FALSE(finish<transaction_reply>(begin(plain())).pushes.at(0).duplicate);
  CHECK(consume("sender") == std::vector<std::string>{"1"});
}

TEST_CASE_METHOD(job_node, "jobs: a cancellation covers copies of copies") {
  execute(plain());
  fail_in_audit();
  begin(cancellation());
  CHECK(finish<replays_reply>(begin(replay_to_all())).moved == 1);
  fail_in_audit();
  execute(replay_to_all());
  CHECK(consume("sender").empty());
  CHECK(consume("audit").size() == 1);
}

TEST_CASE_METHOD(job_node, "jobs: a cancellation covers a replay in flight") {
  execute(plain());
  fail_in_audit();
  begin(replay_to_all());
  CHECK(finish<job_reply>(begin(cancellation())).changed);
  CHECK(consume("sender").empty());
  CHECK(consume("audit").empty());
}

TEST_CASE_METHOD(job_node, "jobs: a cancellation behind a deletion ends") {
  execute(delayed());
  begin(delayed());
  begin(command_for_queue<delete_queue>());
  const auto cancelled = begin(cancellation());
  const auto pushed = begin(plain());
  resume_disk();
  CHECK(cancelled->reply);
  CHECK(pushed->reply);
}

} // namespace job_locks_test
