// Ctrl-C at a known point of a command, and input that breaks off.

#include "tests/client/mock_server.hpp"
#include "tests/client/tool.hpp"

#include "net/client/ctl/job.hpp"

#include <catch2/catch.hpp>

#include <csignal>
#include <fstream>

using namespace queen::test;

namespace {

struct interrupted_run : ran {
  std::vector<mock_request> asked;
};

/// The signal comes between the command's `nth` request and its answer.
interrupted_run interrupt(const std::string& arguments,
                          const std::string& answer, size_t nth = 1) {
  tool queenctl{""};
  auto pid_file = queenctl.home() + "/pid";
  std::atomic<size_t> requests{0};
  mock_server broker{[&](const mock_request&) {
    if (pid_t pid = 0; ++requests == nth && std::ifstream{pid_file} >> pid)
      ::kill(pid, SIGINT);
    return mock_answer{200, answer};
  }};
  queenctl.environment["QUEEN_SERVER"] =
    "http://127.0.0.1:" + std::to_string(broker.port());
  auto got = queenctl.shell("echo $$ > ~/pid; exec queenctl " + arguments);
  return {got, broker.asked()};
}

} // namespace

TEST_CASE("Ctrl-C while dead letters are listed ends the command there") {
  auto command =
    GENERATE("dlq drain --queue a --yes", "dlq drain --queue a --dry-run");
  auto nth = GENERATE(1U, 2U); // the count, the first page
  CAPTURE(command, nth);
  auto got = interrupt(
    command, R"({"total":2,"messages":[{"id":"1","queue":"a"}]})", nth);
  CHECK(got.code == 130);
  CHECK(got.out.empty());
  CHECK(got.asked.size() == nth);
}

TEST_CASE("an interrupted push counts the call that was on its way") {
  auto got = interrupt("push a --batch 1 <<END\n1\n2\n3\nEND\n",
                       R"([{"status":"queued"}])");
  CHECK(got.code == 130);
  CHECK_THAT(got.out + got.err, Catch::Contains("pushed 1 message to"));
  CHECK(got.asked.size() == 1);
}

TEST_CASE("an interrupted tail acknowledges exactly what it printed") {
  auto got = interrupt("tail a --cg readers --follow",
                       R"({"messages":[{"transactionId":"t","data":1}]})");
  CHECK(got.code == 0);
  REQUIRE_FALSE(got.asked.empty());
  CHECK((got.asked.back().target == "/api/v1/ack/batch") == !got.out.empty());
}

TEST_CASE("a last line without its end counts unless Ctrl-C cut it") {
  tool queenctl{""};
  auto path = queenctl.home() + "/amounts";
  std::ofstream{path} << "100\n25";
  queen::ctl::line_reader lines{path};
  std::string line;
  REQUIRE(lines.next(line));
  auto cut = GENERATE(false, true);
  queen::ctl::job::interrupted = cut;
  CHECK(lines.next(line) == !cut);
  queen::ctl::job::interrupted = false;
}

TEST_CASE("input that cannot be read is not taken for its end") {
  mock_server broker{std::map<std::string, mock_answer>{}};
  tool queenctl{broker.port()};
  auto got = queenctl({"push", "a", "--file", queenctl.home()});
  CHECK(got.code == 1);
  CHECK_THAT(got.err, Catch::Contains("Cannot read"));
}
