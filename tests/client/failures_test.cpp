// How the library classifies responses, and describes and acks failures.

#include "net/sdk/cpp/src/error_text.hpp"
#include "net/sdk/cpp/src/failure_policy.hpp"
#include "net/sdk/cpp/src/token_source.hpp"

#include <catch2/catch.hpp>

#include <future>

namespace failures_test {

using namespace std::chrono_literals;
namespace sdk = queen::sdk;

namespace {

bool is_outage(int status, const char* body) {
  queen::client::response response;
  response.how = queen::client::attempt::end::answered;
  response.status = status;
  response.body = body;
  response.is_foreign = sdk::is_foreign(sdk::pop_request("q", {}), response);
  return sdk::is_transient(response);
}

/// The first text is the outermost.
void throw_chain(std::vector<std::string> texts) {
  std::runtime_error outer{texts.front()};
  texts.erase(texts.begin());
  if (texts.empty())
    throw std::runtime_error{outer};
  try {
    throw_chain(texts);
  } catch (...) {
    std::throw_with_nested(outer);
  }
}

std::string described(const std::vector<std::string>& texts) {
  try {
    throw_chain(texts);
  } catch (...) {
    return sdk::describe_exception();
  }
  return "";
}

} // namespace

TEST_CASE("a response that is not the broker's own is an outage, except 413") {
  CHECK(is_outage(404, "404 page not found"));
  CHECK(is_outage(403, R"({"error":"Forbidden","code":403})"));
  CHECK(is_outage(200, "<html>maintenance</html>"));
  CHECK(is_outage(200, R"({"status":"ok"})"));
  CHECK_FALSE(is_outage(413, "<html>too large</html>"));
  CHECK_FALSE(is_outage(204, ""));
  CHECK_FALSE(is_outage(200, R"({"messages":[]})"));
  CHECK_FALSE(is_outage(400, R"({"code":"of_a_newer_broker"})"));
}

TEST_CASE("an error's text has its causes, without repeats and within bounds") {
  CHECK(described({"charge failed", "connect: refused", "refused"}) ==
        "charge failed: caused by: connect: refused");
  CHECK(described({"0", "1", "2", "3", "4", "5", "6", "7", "8", "9"}).back() ==
        '8');
  CHECK(described({std::string(20000, 'x')}).size() == 16384);
  CHECK(sdk::describe_exception(std::make_exception_ptr(7)) ==
        "unknown exception");
}

TEST_CASE(
  "retrying forever follows the queue's backoff and never dead-letters") {
  sdk::worker_options options{.group = "g",
                              .retry = sdk::retry_policy::forever};
  sdk::failure_policy policy{
    options, {.retry_delay = 1s, .retry_backoff = 3, .retry_delay_max = 1min}};
  sdk::message input;
  for (auto [attempt, delay] : {std::pair{1, 1s}, {3, 9s}, {1000000, 60s}}) {
    input.delivery_attempt = attempt;
    for (auto& ack :
         {policy.failed(input, "no"), policy.unprocessable(input, "no")}) {
      CHECK((ack.status == sdk::ack_status::retry && ack.delay == delay));
      CHECK_FALSE(policy.dead_letters(input, ack));
    }
  }
}

TEST_CASE("a hung token function blocks neither its caller nor later calls") {
  struct provider {
    std::promise<void> entered, released;
    std::future<void> release = released.get_future();
    std::atomic<int> calls{0};
  };
  auto state = std::make_shared<provider>();
  auto entered = state->entered.get_future();
  sdk::token_source tokens{{.urls = {}, .token = [state] {
                              if (++state->calls == 1) {
                                state->entered.set_value();
                                state->release.wait();
                              }
                              return std::string{"token"};
                            }}};
  auto never = sdk::steady::time_point::max();
  CHECK_THROWS_AS(tokens.get(sdk::token_thread::helper, false, never,
                             [&] {
                               return entered.wait_for(0s) ==
                                      std::future_status::ready;
                             }),
                  std::runtime_error);
  CHECK(tokens.get(sdk::token_thread::helper, false, never,
                   [] { return false; }) == "token");
  state->released.set_value();
}

} // namespace failures_test
