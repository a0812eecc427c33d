// The `dlq` commands against a real node.

#include "tests/client/shared_node.hpp"

namespace dlq_commands_test {

using namespace queen::test;

namespace {

/// Dead-letters `count` messages across three partitions.
void create_dead_letters(const queenctl_runner& queenctl,
                         const std::string& queue, int count) {
  std::string input;
  for (int i = 0; i < count; ++i)
    input +=
      "{\"n\":" + std::to_string(i) + ",\"p\":" + std::to_string(i % 3) + "}\n";
  require_success(queenctl({"push", queue, "--partition-key", "p"}, input));
  auto popped =
    require_success(queenctl({"pop", queue, "--cg", "billing", "-n",
                              std::to_string(count), "--max-partitions", "3"}));
  std::string acks;
  for (auto& line : lines(popped.out))
    acks +=
      R"({"status":"dlq","error":"card declined",)" + line.substr(1) + "\n";
  require_success(queenctl({"ack", "--batch", "-"}, acks));
}

size_t dead_letter_count(const queenctl_runner& queenctl,
                         const std::string& queue) {
  auto result = queenctl({"dlq", "list", "--queue", queue, "-o", "ndjson"});
  return result.code == 4 ? 0 : lines(result.out).size();
}

} // namespace

TEST_CASE(
  "redrive replays dead letters in order, and a dry run changes nothing") {
  queenctl_runner queenctl{node().port()};
  create_dead_letters(queenctl, "broken", 9);
  REQUIRE(dead_letter_count(queenctl, "broken") == 9);
  auto dry_run = require_success(
    queenctl({"dlq", "redrive", "--queue", "broken", "--dry-run"}));
  auto output = lines(dry_run.out);
  REQUIRE(output.size() == 10);
  CHECK(output.front().find("[dry-run] replay broken/0 offset 0") == 0);
  CHECK(output.back() == "rows=9 partitions=3");
  CHECK(dead_letter_count(queenctl, "broken") == 9);
  CHECK(queenctl({"dlq", "redrive", "--queue", "broken"}).code ==
        1); // no --yes
  auto redriven =
    require_success(queenctl({"dlq", "redrive", "--queue", "broken", "--yes"}));
  CHECK(lines(redriven.out).back() ==
        "replayed=9 duplicate=0 gone=0 failed=0 not-sent=0");
  CHECK(dead_letter_count(queenctl, "broken") == 0);
  CHECK(queenctl({"dlq", "redrive", "--queue", "broken", "--yes"}).code == 4);
  // Each partition's messages are redelivered in push order.
  auto redelivered = require_success(queenctl(
    {"pop", "broken", "--cg", "billing", "--partition", "1", "-n", "9"}));
  auto numbers = lines(redelivered.out);
  REQUIRE(numbers.size() == 3);
  for (int i = 0; i < 3; ++i)
    CHECK(parsed(numbers[static_cast<size_t>(i)])["data"]["n"].GetInt() ==
          1 + 3 * i);
}

TEST_CASE("one dead letter is shown and replayed by its id") {
  queenctl_runner queenctl{node().port()};
  create_dead_letters(queenctl, "single", 3);
  auto first =
    parsed(lines(require_success(
                   queenctl({"dlq", "ls", "--queue", "single", "-o", "ndjson"}))
                   .out)
             .at(0));
  std::string id = first["id"].GetString();
  auto described = parsed(
    require_success(queenctl({"dlq", "get", id, "--queue", "single"})).out);
  CHECK(described["errorMessage"].GetString() == std::string{"card declined"});
  CHECK(described["payload"].HasMember("n"));
  require_success(queenctl({"dlq", "retry", id, "--yes"}));
  CHECK(dead_letter_count(queenctl, "single") == 2);
  CHECK(queenctl({"dlq", "retry", id, "--yes"}).code == 4);
  CHECK(require_success(
          queenctl({"dlq", "kinds", "--queue", "single", "-o", "table"}))
          .out.find("card declined") != std::string::npos);
}

TEST_CASE("drain deletes only the selected dead letters") {
  queenctl_runner queenctl{node().port()};
  create_dead_letters(queenctl, "drained", 6);
  auto dry_run = require_success(queenctl(
    {"dlq", "drain", "--queue", "drained", "--partition", "1", "--dry-run"}));
  CHECK(lines(dry_run.out).back() == "rows=2 partitions=1");
  require_success(queenctl(
    {"dlq", "drain", "--queue", "drained", "--partition", "1", "--yes"}));
  CHECK(dead_letter_count(queenctl, "drained") == 4);
  // Another group dead-letters one of the same messages.
  require_success(
    queenctl({"queue", "configure", "drained", "--retry-limit", "0"}));
  auto popped = require_success(
    queenctl({"pop", "drained", "--cg", "audit", "--partition", "0"}));
  require_success(
    queenctl({"ack", "--batch", "-", "--error", "odd"}, popped.out));
  auto conflict = queenctl({"dlq", "drain", "--queue", "drained", "--partition",
                            "0", "--cg", "billing", "--yes"});
  CHECK(conflict.code == 1);
  CHECK(conflict.err.find("audit") != conflict.err.npos);
  CHECK(dead_letter_count(queenctl, "drained") == 5);
  CHECK(
    require_success(queenctl({"dlq", "drain", "--queue", "drained", "--yes"}))
      .out == "deleted=5\n");
  CHECK(queenctl({"dlq", "list", "--queue", "drained"}).code == 4);
}

TEST_CASE("Ctrl-C stops a redrive cleanly and reports its progress") {
  queenctl_runner queenctl{node().port()};
  create_dead_letters(queenctl, "stopped", 300);
  auto result = queenctl.on_terminal(
    {"dlq", "redrive", "--queue", "stopped", "--yes", "--parallel", "1"},
    "(Ctrl-C", "\x03");
  INFO(result.out);
  auto position = result.out.find("replayed=");
  REQUIRE(position != result.out.npos);
  auto replayed = std::stoul(result.out.substr(position + 9));
  auto not_sent =
    std::stoul(result.out.substr(result.out.find("not-sent=") + 9));
  CHECK(replayed + not_sent == 300);
  CHECK(dead_letter_count(queenctl, "stopped") ==
        std::min<size_t>(not_sent, 100));
  CHECK(result.code == (not_sent > 0 ? 2 : 0));
}

} // namespace dlq_commands_test
