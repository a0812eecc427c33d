// An application of the client library for library_test.py. Each payload says
// what the handler does with it. Events and handler calls are printed as lines.
//
//   scenario_worker <urls> <queue> [option=number]...
//   scenario_worker <urls> <queue> calls|jobs|flow
//   scenario_worker <urls> <queue> push|commit <timeout in ms>

#include "net/client/include/queen/worker.hpp"
#include "net/client/json_text.hpp"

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

/// Counts the partition's messages in its state, and pushes each count.
void handle(const client& broker, const message& input, step& current) {
  json_view command{input.data};
  auto count =
    std::to_string(json_view{current.state().value()}.integer().value() + 1);
  current.set_state(count);
  auto output = input.queue + ".out";
  current.push(output, {R"({"count":)" + count + R"(,"key":)" +
                        json_string(current.key()) + R"(,"input":)" +
                        input.data + "}"});
  if (auto fact = command["once"]; !fact.is_absent())
    current.once(fact.string(), 24h);
  if (auto value = command["remind"]; !value.is_absent()) {
    current.put("values", input.queue, std::string{value.text()}, forever);
    current.schedule(input.queue + ".reminders",
                     {.key = "k",
                      .data = current.get("values", input.queue).value(),
                      .delay = 24h});
  }
  if (auto target = command["forward"].string(); !target.empty())
    current.push(target, {std::string{command["as"].text()}});
  if (auto file = command["waitFor"].string(); !file.empty()) {
    print("waiting");
    wait_until([&] { return std::filesystem::exists(file); });
  }
  auto action = command["do"].string();
  if (action == "hang") {
    print("hanging");
    wait_until([&] { return current.stop_token().stop_requested(); });
    constexpr std::array reasons{"none", "lease_lost", "timeout", "shutdown"};
    print(std::string{"aborted "} +
          reasons.at(static_cast<size_t>(current.why_aborted())));
  } else if (action == "throw") {
    throw std::runtime_error("card declined");
  } else if (action == "reject") {
    throw non_retryable("negative reading");
  } else if (action == "snooze") {
    throw retry_after(1h);
  } else if (action == "oversize") {
    current.put("values", "large", json_string(std::string(70000, 'x')),
                forever);
  } else if (action == "recur") {
    current.schedule(output, {.key = "tick", .data = "1", .every = 1h});
  } else if (action == "write") {
    broker.push_one(output, {"0"});
  } else if (action == "conflict") {
    current.outside(
      [&] { broker.incr("counts", input.partition, 100, forever); });
  }
}

void expect(bool holds, const char* claim) {
  if (!holds)
    throw std::runtime_error(std::string{"not true: "} + claim);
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
  expect(!broker.commit(transaction{}.ack(input).guard(lock)).committed,
         "an old token does not guard");
  expect(
    broker
      .commit(transaction{}.ack(input).guard(renewed).once("calls", name, 1h))
      .committed,
    "a guarded step commits");
  expect(broker.release(renewed), "a lock is released");
  expect(broker.pop(name, {.group = "g"}).empty(), "the ack is committed");
  std::string reason;
  try {
    reason = broker.commit(transaction{}.ack(input)).response;
  } catch (const error& rejection) {
    reason = rejection.code();
  }
  expect(reason == "rejected_ack", "a rollback throws");

  auto row = broker.put("calls", "n", "5", forever, 0);
  expect(broker.put("calls", "n", "6", forever, 0).reason == "exists",
         "expect is checked");
  expect(broker.get("calls", "n").value().version == row.version, "get reads");
  expect(broker.incr("calls", "n", 2, forever).value == "7", "incr adds");
  expect(!broker.incr("calls", "n", 2, forever, {.max = 8}).applied,
         "bounds hold");
  expect(broker.get_prefix("calls", "n").size() == 1, "get_prefix lists");
  expect(broker.remove("calls", "n").applied && !broker.get("calls", "n"),
         "remove deletes");
  expect(
    !broker.schedule(name, {.key = "a/b", .data = "1", .delay = 1h}).empty(),
    "schedule");
  expect(broker.cancel(name, "a/b") && !broker.cancel(name, "a/b"), "cancel");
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

void run_worker(const client& broker, const std::string& name,
                const std::vector<std::string>& settings) {
  worker_options options{.group = "g/1",
                         .state = state_options{"counts", forever, "0"}};
  for (auto& setting : settings) {
    auto value = std::stoi(setting.substr(setting.find('=') + 1));
    if (setting.starts_with("concurrency="))
      options.concurrency = value;
    else if (setting.starts_with("batch="))
      options.batch = value;
    else if (setting.starts_with("lease_s="))
      options.lease = std::chrono::seconds{value};
    else if (setting.starts_with("timeout_ms="))
      options.timeout = std::chrono::milliseconds{value};
    else if (setting.starts_with("backoff_ms="))
      options.backoff = std::chrono::milliseconds{value};
    else if (setting.starts_with("commit_timeout_ms="))
      options.commit_timeout = std::chrono::milliseconds{value};
    else if (setting.starts_with("grace_ms="))
      options.grace = std::chrono::milliseconds{value};
    else
      throw std::invalid_argument("unknown option " + setting);
  }
  options.on_event = [](const worker_event& event) {
    constexpr std::array kinds{"committed", "retried", "dead_lettered",
                               "lease_lost", "connection"};
    print(kinds.at(static_cast<size_t>(event.type)));
  };
  queue source{name, {}, [](std::string_view payload) {
                 expect(json_view{payload}.is_object(),
                        "the payload is an object");
               }};
  worker{broker, source, options, std::bind_front(&handle, broker)}.run();
}

} // namespace

int main(int argc, char** argv) try {
  std::vector<std::string> arguments{argv + 1, argv + argc};
  auto name = arguments.at(1);
  auto mode = arguments.size() > 2 ? arguments[2] : "";
  client_options options{.urls = {arguments.at(0)}};
  if (mode == "push" || mode == "commit")
    options.timeout = std::chrono::milliseconds{std::stoi(arguments.at(3))};
  client broker{options};
  if (mode == "calls")
    check_typed_calls(broker, name);
  else if (mode == "jobs")
    check_job_calls(broker, name);
  else if (mode == "flow")
    check_flow_calls(broker, name);
  else if (mode == "push")
    broker.push_one(name, {"1"});
  else if (mode == "commit")
    expect(broker.commit(transaction{}.push(name, {"1"})).committed,
           "the transaction commits");
  else
    run_worker(broker, name, {arguments.begin() + 2, arguments.end()});
} catch (const error& rejection) {
  print(rejection.code());
  return 1;
} catch (const std::exception& failure) {
  print(failure.what());
  return 1;
}
