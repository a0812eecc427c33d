// An application of the client library, for what only the C++ SDK offers. The
// behaviour that all SDKs share is in tests/conformance.
//
//   library_user <url> <queue> calls|jobs|retry|flow|pushes|forward|migrate
//   library_user <url> <queue> token <file>
//   library_user <url> <queue> tenants <token>...

#include "net/sdk/cpp/include/queen/worker.hpp"
#include "net/sdk/cpp/json_text.hpp"

#include <algorithm>
#include <array>
#include <cstdio>
#include <filesystem>
#include <thread>

using namespace queen::sdk;
using namespace std::chrono_literals;
using queen::client::json_view;

namespace {

void print(const std::string& line) {
  std::printf("%s\n", line.c_str());
  std::fflush(stdout);
}

void wait_until(const std::function<bool()>& condition) {
  for (int i = 0; i < 12000 && !condition(); ++i)
    std::this_thread::sleep_for(10ms);
}

void expect(bool holds, const char* claim) {
  if (!holds)
    throw std::runtime_error(std::string{"not true: "} + claim);
}

/// The code of the error that `call` throws, if any.
std::string code_of(const auto& call) {
  try {
    [[maybe_unused]] const auto result = call();
  } catch (const error& rejection) {
    return rejection.code();
  }
  return "";
}

void check_typed_calls(const client& broker, const std::string& name) {
  broker.configure({name, {.retry_limit = 0}});
  auto pushed = broker.push(
    name, {{.data = "1e999",
            .partition = "a/b",
            .headers = {{"k", "v"}},
            .transaction_id = "t"},
           {.data = "2", .partition = "a/b", .transaction_id = "t"}});
  expect(!pushed[0].duplicate && pushed[1].duplicate, "push deduplicates");
  auto input = broker.pop(name, {.group = "g", .from = "all"}).at(0);
  expect(input.data == "1e999" && input.headers.at("k") == "v" &&
           input.partition == "a/b",
         "pop returns the message");
  expect(broker.renew(input.lease_id, 60s), "a live lease renews");
  expect(broker.ack(input, {ack_status::failed, "no"}).dead_lettered,
         "ack fails");
  expect(!broker.renew(input.lease_id, 60s), "an ended lease does not renew");
  expect(broker.replay(broker.dead_letters(name, "g").at(0).id),
         "replay moves");
  input = broker.pop(name, {.group = "g"}).at(0);

  auto lock = broker.acquire(name, "me", 60s).value();
  expect(!broker.acquire(name, "you", 60s), "a lock excludes");
  auto renewed = broker.renew(lock, 60s).value();
  const auto rollback_of = [&](const transaction& operations) {
    return code_of([&] { return broker.commit(operations); });
  };
  expect(
    rollback_of(transaction{}.ack(input).once("calls", name, 1h).guard(lock)) ==
      "kv_precondition",
    "an old token does not guard");
  expect(
    broker
      .commit(transaction{}.ack(input).guard(renewed).once("calls", name, 1h))
      .committed,
    "a guarded step commits");
  expect(broker.release(renewed), "a lock is released");
  expect(broker.pop(name, {.group = "g"}).empty(), "the ack is committed");
  expect(rollback_of(transaction{}.ack(input)) == "rejected_ack",
         "a rollback throws");
  expect(!broker
            .commit(transaction{}
                      .push(name, {"1"})
                      .check("calls", "absent", 0)
                      .append(transaction{}.once("calls", name, 1h)))
            .committed,
         "a lost once is reported");
  expect(rollback_of(transaction{}.put("calls", name, "1", 1h, 0)) ==
           "kv_precondition",
         "any other lost condition throws");

  broker.push(name, {{"1"}, {"2"}});
  const auto last = broker.pop(name, {.group = "g", .batch = 2}).at(1);
  expect(code_of([&] { return broker.ack(last); }) == "earlier_unfinished",
         "an ack does not pass an unfinished message");
  expect(broker.ack(last, {.through = true}).success, "through passes it");

  auto row = broker.put("calls", "n", "5", forever, 0);
  expect(broker.put("calls", "n", "6", forever, 0).reason == "exists",
         "expect is checked");
  expect(broker.get("calls", "n").value().version == row.version, "get reads");
  expect(broker.incr("calls", "n", 2, forever).value == "7", "incr adds");
  expect(!broker.incr("calls", "n", 2, forever, {.max = 8}).applied,
         "bounds hold");
  expect(broker.get_prefix("calls", "n").size() == 1, "get_prefix lists");
  expect(broker.get_prefix("calls", "").size() == 2,
         "an empty prefix lists the namespace");
  expect(broker.remove("calls", "n").applied && !broker.get("calls", "n"),
         "remove deletes");
  expect(
    !broker.schedule(name, {.key = "a/b", .data = "1", .delay = 1h}).empty(),
    "schedule");
  expect(broker.cancel(name, "a/b") && !broker.cancel(name, "a/b"), "cancel");
  timer hourly{.key = "tick", .data = "1", .every = 1h};
  auto first_run = broker.ensure(name, hourly);
  expect(broker.ensure(name, hourly) == first_run, "ensure keeps the next run");
  expect(json_view{broker.call("GET", "/health")}.is_object(), "call");
  expect(broker.delete_queue(name) && !broker.delete_queue(name),
         "delete_queue");
}

void check_job_calls(const client& broker, const std::string& name) {
  expect(!broker.describe(name), "an absent queue has no description");
  broker.configure({name,
                    {.unordered = true,
                     .idle_partition_time = 2min,
                     .retry_backoff = 1.5,
                     .retry_delay_max = 1min,
                     .retry_jitter = 0.25,
                     .max_stored_bytes = 1 << 20}});
  broker.push_one(name, {.data = "12345", .transaction_id = "abc"});
  wait_until([&] { return broker.describe(name).value().stored_bytes > 0; });
  auto description = broker.describe(name).value();
  expect(description.stored_bytes == 8, "the payload and the id are counted");
  expect(description.pending == 1 && description.partition_count == 1,
         "the job is pending");
  expect(broker.pop(name).at(0).partition == "Default/abc",
         "a job has its own partition");
  print(description.options);
}

void check_flow_calls(const client& broker, const std::string& name) {
  auto lease_all = [&] {
    return broker.pop(
      name, {.group = "g/1", .batch = 10, .partitions = 10, .from = "all"});
  };
  auto count_in_state = [&](const std::string& state) {
    return std::ranges::count(broker.explain(name, "g/1"), state,
                              &waiting_partition::state);
  };
  for (auto partition : {"a/1", "a/2", "b/1", "b/2"})
    broker.push_one(name, {.data = "1", .partition = partition});
  expect(!broker.get_flow(name, "g/1").policy, "there is no policy at first");
  flow_policy policy{.concurrency = 9,
                     .rate = flow_rate{1000, 1s, 50},
                     .key_separator = "/",
                     .per_key = {.concurrency = 1},
                     .keys = {{"b",
                               {.concurrency = 5,
                                .rate = flow_rate{1, 1h},
                                .weight = 3,
                                .priority = -2}}}};
  auto stored = broker.set_flow(name, "g/1", policy);
  policy.keys.at("b").rate.value().burst = 1;
  expect(stored == policy, "set_flow fills in the default burst");
  size_t leased = 0;
  wait_until([&] { return (leased += lease_all().size()) >= 2; });
  expect(leased == 2 && lease_all().empty(), "each key delivers one message");

  auto status = broker.get_flow(name, "g/1");
  expect(status.policy == policy && status.leased == 2 &&
           status.held_by == flow_limit::none && status.keys.size() == 2,
         "get_flow has the policy and the leases");
  for (auto& key : status.keys)
    expect(key.leased == 1 && key.waiting == 1 &&
             key.held_by ==
               (key.key == "a" ? flow_limit::concurrency : flow_limit::rate) &&
             key.until.empty() == (key.key == "a"),
           "each key names its limit");
  expect(count_in_state("rate limit") == 1 &&
           count_in_state("concurrency limit") == 1,
         "explain names the limits");

  broker.clear_flow(name, "g/1");
  expect(!broker.get_flow(name, "g/1").policy && count_in_state("ready") == 2,
         "clear_flow lifts the limits");
  expect(broker.set_flow(name, "", {.concurrency = 1}).concurrency == 1,
         "the default group has a policy too");
  broker.set_flow(name, "g/1", {.concurrency = 0});
}

/// Forwards each payload to `<queue>.out`, and does not wait for room there.
void run_forwarder(const client& broker, const std::string& name) {
  worker_options options{.group = "g/1", .commit_timeout = 0ms};
  options.on_event = [](const worker_event& event) {
    constexpr std::array kinds{"committed", "retried", "dead_lettered",
                               "lease_lost", "connection"};
    print(kinds.at(static_cast<size_t>(event.type)));
    throw std::runtime_error("a failing callback does not end the worker");
  };
  worker{broker, name, options,
         [&](const message& input, step& current) {
           current.push(
             name + ".out",
             {.data = input.data, .headers = {{"own", std::string(100, 'x')}}});
         }}
    .run();
}

/// Old rows are a bare number of cents. Outputs show what the handler saw
/// before and after it added the payload, unless that is 0.
void run_migrating_worker(const client& broker, const std::string& name) {
  auto account = [](int64_t cents) {
    return R"({"cents":)" + std::to_string(cents) + "}";
  };
  auto migrate = [&](const std::string& stored) {
    print("migrating " + stored);
    const json_view row{stored};
    expect(row.is_object() || row.integer(), "the row has a known form");
    return row.is_object() ? stored : account(row.integer().value());
  };
  const worker_options options{
    .group = "g", .state = state_options{name, forever, account(0), migrate}};
  worker{broker, name, options,
         [&](const message& input, step& current) {
           const auto before = current.state().value();
           if (input.data != "0")
             current.set_state(
               account(json_view{before}["cents"].integer().value() +
                       std::stoll(input.data)));
           current.push(name + ".out", {.data = "[" + before + "," +
                                                current.state().value() + "]"});
         }}
    .run();
}

/// Prints the number and the offset of each push. One is malformed.
void push_concurrently(const client& broker, const std::string& name) {
  std::vector<std::jthread> threads;
  for (int number = 0; number < 40; ++number)
    threads.emplace_back([&, data = std::to_string(number)] {
      try {
        auto result = broker.push_one(
          name,
          {.data = data, .headers = {{data == "7" ? "Bad Name" : "a", ""}}});
        print(data + " " + std::to_string(result.offset));
      } catch (const error& rejection) {
        print(data + " " + rejection.code());
      }
    });
}

/// The token file is replaced after its first token has been rejected.
void check_token_file(const std::string& url, const std::string& name,
                      const std::string& file) {
  client broker{{.urls = {url}, .token_file = file}};
  try {
    broker.push_one(name, {"1"});
  } catch (const error& rejection) {
    print(rejection.code());
  }
  std::filesystem::rename(file + ".new", file);
  broker.push_one(name, {"2"});
}

std::string& thread_token() {
  thread_local std::string token;
  return token;
}

/// Each thread pushes its number, with a token of its own.
void push_as_tenants(const std::string& url, const std::string& name,
                     const std::vector<std::string>& tokens) {
  client broker{{.urls = {url}, .token = [] { return thread_token(); }}};
  const queue target{name, {.retry_limit = 7}};
  auto push = [&](size_t number) {
    thread_token() = tokens.at(number % tokens.size());
    broker.push_one(target, {std::to_string(number)});
  };
  for (size_t number = 0; number < tokens.size(); ++number)
    push(number);
  std::vector<std::jthread> threads;
  for (size_t number = tokens.size(); number < 20; ++number)
    threads.emplace_back(push, number);
}

void retry_with_empty_group(const std::string& url, const std::string& name) {
  const client broker{url};
  broker.configure({name, {.unordered = true}});
  broker.retry_jobs(name);
  broker.retry_jobs(name, "");
}

} // namespace

int main(int argc, char** argv) try {
  std::vector<std::string> arguments{argv + 1, argv + argc};
  auto name = arguments.at(1);
  auto mode = arguments.at(2);
  client broker{arguments.at(0)};
  if (mode == "calls")
    check_typed_calls(broker, name);
  else if (mode == "jobs")
    check_job_calls(broker, name);
  else if (mode == "retry")
    retry_with_empty_group(arguments.at(0), name);
  else if (mode == "flow")
    check_flow_calls(broker, name);
  else if (mode == "pushes")
    push_concurrently(broker, name);
  else if (mode == "migrate")
    run_migrating_worker(broker, name);
  else if (mode == "token")
    check_token_file(arguments.at(0), name, arguments.at(3));
  else if (mode == "tenants")
    push_as_tenants(arguments.at(0), name,
                    {arguments.begin() + 3, arguments.end()});
  else
    run_forwarder(broker, name);
} catch (const error& rejection) {
  print(rejection.code());
  return 1;
} catch (const std::exception& failure) {
  print(failure.what());
  return 1;
}
