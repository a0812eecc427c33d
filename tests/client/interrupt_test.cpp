// Ctrl-C at a known point of a command, and truncated input.

#include "tests/client/mock_server.hpp"
#include "tests/client/queenctl_runner.hpp"

#include "net/ctl/command_context.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <csignal>
#include <fstream>

namespace interrupt_test {

using namespace queen::test;

namespace {

struct interrupted_run : run_result {
  std::vector<mock_request> requests;
};

/// Sends SIGINT between the command's `nth` request and its response.
interrupted_run interrupt(const std::string& arguments,
                          const std::string& response_body, size_t nth = 1) {
  queenctl_runner queenctl{""};
  auto pid_file = queenctl.home() + "/pid";
  std::atomic<size_t> requests{0};
  mock_server broker{[&](const mock_request&) {
    if (pid_t pid = 0; ++requests == nth && std::ifstream{pid_file} >> pid)
      ::kill(pid, SIGINT);
    return mock_response{200, response_body};
  }};
  queenctl.environment["QUEEN_SERVER"] =
    "http://127.0.0.1:" + std::to_string(broker.port());
  auto result = queenctl.shell("echo $$ > ~/pid; exec queenctl " + arguments);
  return {result, broker.requests()};
}

} // namespace

TEST_CASE("Ctrl-C while listing dead letters stops the command immediately") {
  auto command =
    GENERATE("dlq drain --queue a --yes", "dlq drain --queue a --dry-run");
  auto nth = GENERATE(1U, 2U); // the count, the first page
  CAPTURE(command, nth);
  auto result = interrupt(
    command, R"({"total":2,"messages":[{"id":"1","queue":"a"}]})", nth);
  CHECK(result.code == 130);
  CHECK(result.out.empty());
  CHECK(result.requests.size() == nth);
}

TEST_CASE("an interrupted push counts the in-flight request") {
  auto result = interrupt("push a --batch 1 <<END\n1\n2\n3\nEND\n",
                          R"([{"status":"queued"}])");
  CHECK(result.code == 130);
  CHECK_THAT(result.out + result.err, Catch::Contains("pushed 1 message to"));
  CHECK(result.requests.size() == 1);
}

TEST_CASE("an interrupted tail acknowledges exactly what it printed") {
  auto result = interrupt("tail a --cg readers --follow",
                          R"({"messages":[{"transactionId":"t","data":1}]})");
  CHECK(result.code == 0);
  REQUIRE_FALSE(result.requests.empty());
  // The reader thread may pop again before the main thread handles the signal.
  CHECK(std::ranges::count(result.requests, "/api/v1/ack/batch",
                           &mock_request::target) ==
        std::ranges::count(result.out, '\n'));
}

TEST_CASE("an unterminated last line is read unless Ctrl-C truncated it") {
  queenctl_runner queenctl{""};
  auto path = queenctl.home() + "/amounts";
  std::ofstream{path} << "100\n25";
  queen::ctl::line_reader lines{path};
  std::string line;
  REQUIRE(lines.next(line));
  auto interrupted = GENERATE(false, true);
  queen::ctl::command_context::interrupted = interrupted;
  CHECK(lines.next(line) == !interrupted);
  queen::ctl::command_context::interrupted = false;
}

TEST_CASE("a read error is not mistaken for the end of input") {
  mock_server broker{std::map<std::string, mock_response>{}};
  queenctl_runner queenctl{broker.port()};
  auto result = queenctl({"push", "a", "--file", queenctl.home()});
  CHECK(result.code == 1);
  CHECK_THAT(result.err, Catch::Contains("cannot read"));
}

} // namespace interrupt_test
