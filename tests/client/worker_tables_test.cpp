// The worker's decisions, against the tables that all SDKs share.

#include "net/sdk/cpp/src/failure_policy.hpp"
#include "tests/support/source_dir.hpp"

#include <catch2/catch.hpp>

#include <fstream>
#include <map>
#include <sstream>

namespace worker_tables_test {

using namespace std::chrono_literals;
namespace sdk = queen::sdk;

std::vector<std::string> rows_of(const std::string& table) {
  std::ifstream file{queen::test::source_dir() +
                     "/tests/conformance/golden/worker/" + table + ".txt"};
  std::vector<std::string> rows;
  for (std::string line; std::getline(file, line);)
    if (!line.starts_with('#'))
      rows.push_back(line);
  REQUIRE(rows.size() > 1);
  rows.erase(rows.begin());
  return rows;
}

sdk::message message_after(int retry_count) {
  sdk::message input;
  input.retry_count = retry_count;
  input.delivery_attempt = retry_count + 1;
  return input;
}

TEST_CASE("a failed step gets the ack in the table") {
  const std::map<std::string, std::exception_ptr> causes{
    {"error", std::make_exception_ptr(std::runtime_error{"no"})},
    {"duplicate", std::make_exception_ptr(sdk::error{200, "duplicate", "no"})},
    {"non_retryable", std::make_exception_ptr(sdk::non_retryable{"no"})},
    {"retry_after", std::make_exception_ptr(sdk::retry_after{1s})}};
  const std::map<std::string, sdk::ack_status> statuses{
    {"failed", sdk::ack_status::failed},
    {"retry", sdk::ack_status::retry},
    {"dlq", sdk::ack_status::dlq}};
  for (const auto& row : rows_of("failures")) {
    INFO(row);
    std::string cause, retry, status, dead_letter;
    int retry_count = 0;
    std::istringstream{row} >> cause >> retry >> retry_count >> status >>
      dead_letter;
    sdk::worker_options options;
    if (retry == "forever")
      options.retry = sdk::retry_policy::forever;
    const sdk::failure_policy policy{options, {.retry_limit = 3}};
    const auto input = message_after(retry_count);
    const auto ack = cause == "unprocessable"
                       ? policy.unprocessable(input, "no")
                       : policy.thrown(input, causes.at(cause));
    CHECK(ack.status == statuses.at(status));
    CHECK(policy.dead_letters(input, ack) == (dead_letter == "yes"));
  }
}

std::string delays_of(const sdk::worker_options& options,
                      const sdk::queue_traits& traits) {
  const sdk::failure_policy policy{options, traits, 1, 0.5};
  std::string delays;
  for (const int retry_count : {0, 2, 1999})
    if (const auto delay =
          policy.failed(message_after(retry_count), "no").delay)
      delays += "," + std::to_string(delay->count());
  return delays.empty() ? "queue" : delays.substr(1);
}

TEST_CASE("a failed step gets the delay in the table") {
  for (const auto& row : rows_of("backoff")) {
    INFO(row);
    std::string backoff, limit, forever;
    int64_t delay_ms = 0, max_ms = 0;
    sdk::queue_traits traits;
    std::istringstream{row} >> backoff >> delay_ms >> traits.retry_backoff >>
      max_ms >> traits.retry_jitter >> limit >> forever;
    traits.retry_delay = delay_ms * 1ms;
    traits.retry_delay_max = max_ms * 1ms;
    sdk::worker_options options;
    if (backoff == "own") {
      options.backoff = 200ms;
      options.backoff_max = 1s;
    }
    CHECK(delays_of(options, traits) == limit);
    options.retry = sdk::retry_policy::forever;
    CHECK(delays_of(options, traits) == forever);
  }
}

TEST_CASE("a rollback gets the reaction in the table") {
  const std::map<std::string, sdk::reaction> reactions{
    {"drop_lease", sdk::reaction::drop_lease},
    {"wait_for_space", sdk::reaction::wait_for_space},
    {"rerun", sdk::reaction::rerun},
    {"fail", sdk::reaction::fail},
    {"unprocessable", sdk::reaction::unprocessable}};
  for (const auto& row : rows_of("rollbacks")) {
    INFO(row);
    std::string reason, condition, reaction;
    std::istringstream{row} >> reason >> condition >> reaction;
    CHECK(sdk::reaction_to(reason, condition == "version") ==
          reactions.at(reaction));
  }
}

} // namespace worker_tables_test
