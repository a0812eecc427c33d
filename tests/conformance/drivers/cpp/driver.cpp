// The C++ driver of the conformance suite. ../../README.md has the protocol. It
// uses the library's public API, and its internal JSON helpers for the pipe.

#include "net/sdk/cpp/include/queen/worker.hpp"
#include "net/sdk/cpp/src/wire.hpp"

#include <fmt/format.h>

#include <array>
#include <condition_variable>
#include <cstdio>
#include <deque>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <mutex>
#include <thread>

using namespace queen::sdk;
using namespace std::chrono_literals;

namespace {

void print(const object_builder& line) {
  auto text = line.finish() + "\n";
  std::fwrite(text.data(), 1, text.size(), stdout);
  std::fflush(stdout);
}

std::string boolean(bool value) {
  return value ? "true" : "false";
}

std::string json_array(const std::vector<std::string>& elements) {
  return fmt::format("[{}]", fmt::join(elements, ","));
}

std::string json_of(json_view value) {
  return value.is_null() ? "null" : std::string{value.text()};
}

std::optional<milliseconds> duration_of(json_view value) {
  auto count = value.integer();
  return count ? std::optional{milliseconds{*count}} : std::nullopt;
}

error unsupported(const std::string& feature) {
  return {0, "unsupported", "the C++ library has no " + feature};
}

/// Objects by the names that the scenario gave them.
template <class Object>
class registry {
public:
  void add(const std::string& name, std::shared_ptr<Object> object) {
    std::lock_guard lock{mutex_};
    objects_[name] = std::move(object);
  }
  std::shared_ptr<Object> operator[](json_view name) {
    std::lock_guard lock{mutex_};
    return objects_.at(name.string());
  }
  std::vector<std::shared_ptr<Object>> take_if(
    const std::function<bool(const std::string&, const Object&)>& matches) {
    std::lock_guard lock{mutex_};
    std::vector<std::shared_ptr<Object>> taken;
    std::erase_if(objects_, [&](auto& entry) {
      return matches(entry.first, *entry.second) &&
             taken.emplace_back(entry.second);
    });
    return taken;
  }

private:
  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<Object>> objects_;
};

/// The commands for one call of user code.
class mailbox {
public:
  void post(std::string line) {
    std::lock_guard lock{mutex_};
    lines_.push_back(std::move(line));
    arrived_.notify_one();
  }
  std::string take() {
    std::unique_lock lock{mutex_};
    arrived_.wait(lock, [this] { return !lines_.empty(); });
    auto line = std::move(lines_.front());
    lines_.pop_front();
    return line;
  }

private:
  std::mutex mutex_;
  std::condition_variable arrived_;
  std::deque<std::string> lines_;
};

struct client_entry {
  client broker;
  bool handles_signals;
};

struct worker_entry {
  worker_entry(std::string owner, worker created)
    : client_name(std::move(owner)), instance(std::move(created)) {}

  std::string client_name;
  worker instance;
  std::mutex running;
};

struct lock_entry {
  client broker;
  std::chrono::seconds ttl;
  permit latest;
};

registry<client_entry> clients;
registry<worker_entry> workers;
registry<lock_entry> locks;
registry<message> messages;
registry<transaction> transactions;
registry<mailbox> calls;

void require_object(std::string_view payload) {
  if (!json_view{payload}.is_object())
    throw std::invalid_argument("the payload is not an object");
}

queue queue_of(json_view definition) {
  queue result{definition["name"].string()};
  for (auto& [name, value] : definition["options"].members()) {
    if (name == "unordered") // The client reads this one itself.
      result.options.unordered = value.is_true();
    else
      result.options.other[name] = value.text();
  }
  if (definition["schema"].is_true())
    result.schema = &require_object;
  return result;
}

new_message item_of(json_view item) {
  new_message result{.data = json_of(item["data"]),
                     .partition = item["partition"].string(),
                     .transaction_id = item["transactionId"].string(),
                     .delay = duration_of(item["delayMs"])};
  for (auto& [name, value] : item["headers"].members())
    result.headers[name] = value.string();
  return result;
}

std::string message_json(const message& input) {
  return object_builder{}
    .text("id", input.id)
    .json("data", input.data)
    .text("partition", input.partition)
    .number("deliveryAttempt", input.delivery_attempt)
    .finish();
}

std::string execute(json_view command, step* current);

void execute_and_reply(json_view command, step* current) {
  object_builder reply;
  reply.json("id", command["id"].text());
  try {
    reply.json("result", execute(command, current));
  } catch (const error& failure) {
    reply.json("error", object_builder{}
                          .text("message", failure.what())
                          .optional_text("code", failure.code())
                          .number("status", failure.status())
                          .finish());
  } catch (const std::exception& failure) {
    reply.json("error",
               object_builder{}.text("message", failure.what()).finish());
  }
  print(reply);
}

template <class Exception>
[[noreturn]] void throw_with_cause(const Exception& failure, json_view cause) {
  if (cause.is_null())
    throw failure;
  try {
    throw std::runtime_error(cause.string());
  } catch (const std::runtime_error&) {
    std::throw_with_nested(failure);
  }
}

[[noreturn]] void throw_as_told(json_view command) {
  auto kind = command["kind"].string();
  auto text = command["message"].string();
  auto cause = command["cause"];
  if (kind == "non_retryable")
    throw_with_cause(non_retryable{text}, cause);
  if (kind == "retry_after")
    throw_with_cause(
      retry_after{duration_of(command["delayMs"]).value_or(0ms), text}, cause);
  throw_with_cause(std::runtime_error{text}, cause);
}

/// Lets the scenario act as the body of a handler or hook.
void call_scenario(const std::string& callback, const message& input,
                   step& current, object_builder arguments) {
  static std::atomic<int> numbers{0};
  auto number = std::to_string(++numbers);
  auto commands = std::make_shared<mailbox>();
  calls.add(number, commands);
  arguments.json("message", message_json(input)).text("key", current.key());
  print(object_builder{}
          .json("call", number)
          .text("callback", callback)
          .json("args", arguments.finish()));
  for (;;) {
    auto line = commands->take();
    json_view command{line};
    auto op = command["op"].string();
    if (op != "return" && op != "throw") {
      execute_and_reply(command, &current);
      continue;
    }
    calls.take_if([&](auto& name, auto&) { return name == number; });
    if (op == "throw")
      throw_as_told(command);
    return;
  }
}

void print_event(const std::string& worker_name, const worker_event& event) {
  constexpr std::array kinds{"committed", "retried", "dead_lettered",
                             "lease_lost", "connection"};
  object_builder line;
  line.text("worker", worker_name)
    .text("event", event.is_queue_full
                     ? "queue_full"
                     : kinds.at(static_cast<size_t>(event.type)))
    .optional_text("error", event.detail);
  if (event.input)
    line.json("data", event.input->data);
  print(line);
}

worker_options worker_options_of(json_view command) {
  worker_options options{.group = command["group"].string(),
                         .where = command["where"].string(),
                         .once_field = command["onceField"].string()};
  if (auto state = command["state"]; !state.is_null())
    options.state =
      state_options{state["ns"].string(), forever, json_of(state["initial"])};
  options.concurrency = static_cast<int>(
    command["concurrency"].integer().value_or(options.concurrency));
  options.batch =
    static_cast<int>(command["batch"].integer().value_or(options.batch));
  options.lease = std::chrono::ceil<std::chrono::seconds>(
    duration_of(command["leaseMs"]).value_or(options.lease));
  for (auto [name, option] : {std::pair{"timeoutMs", &options.timeout},
                              {"graceMs", &options.grace},
                              {"backoffMs", &options.backoff},
                              {"backoffMaxMs", &options.backoff_max}})
    *option = duration_of(command[name]).value_or(*option);
  if (command["backoffMaxMs"].integer() && options.backoff == 0ms)
    options.backoff = 1s;
  if (command["retryForever"].is_true())
    options.retry = retry_policy::forever;
  options.on_event = std::bind_front(&print_event, command["name"].string());
  if (auto hook = command["onDeadLetter"].string(); !hook.empty())
    options.on_dead_letter = [hook](const message& input,
                                    const std::string& reason, step& current) {
      call_scenario(hook, input, current,
                    object_builder{}.text("error", reason));
    };
  return options;
}

void create_worker(const client_entry& owner, json_view command) {
  auto options = worker_options_of(command);
  options.handle_signals = owner.handles_signals;
  auto handle = [callback = command["handler"].string()](const message& input,
                                                         step& current) {
    if (!callback.empty())
      return call_scenario(callback, input, current, {});
    for (auto operation : json_view{input.data}["ops"].elements())
      execute(operation, &current);
  };
  workers.add(
    command["name"].string(),
    std::make_shared<worker_entry>(
      command["client"].string(),
      worker{owner.broker, queue_of(command["queue"]), options, handle}));
}

std::string health_json(const worker_health& health) {
  constexpr std::array states{"starting", "running", "stopping", "stopped"};
  auto& oldest = health.oldest_handler;
  return object_builder{}
    .json("healthy", boolean(health.healthy))
    .text("state", states.at(static_cast<size_t>(health.state)))
    .json("connected", boolean(health.connected))
    .number("slots", health.slots)
    .number("running", health.running)
    .number("stuck", health.stuck)
    .json("oldestHandlerMillis",
          oldest ? std::to_string(oldest->count()) : "null")
    .number("committed", health.committed)
    .finish();
}

std::string execute_on_worker(const std::string& op, worker_entry& entry) {
  if (op == "worker.health")
    return health_json(entry.instance.health());
  if (op == "worker.stop") {
    entry.instance.stop();
  } else {
    std::lock_guard lock{entry.running};
    entry.instance.run();
  }
  return "null";
}

std::string await_abort(const step& current) {
  constexpr std::array reasons{"none", "lease_lost", "timeout", "shutdown"};
  std::mutex mutex;
  std::unique_lock lock{mutex};
  std::condition_variable_any{}.wait(lock, current.stop_token(),
                                     [] { return false; });
  return json_string(reasons.at(static_cast<size_t>(current.why_aborted())));
}

std::string execute_on_step(const std::string& op, json_view command,
                            step& current) {
  auto ns = command["ns"].string();
  auto key = command["key"].string();
  auto value = command["value"];
  if (op == "step.state")
    return current.state().value_or("null");
  if (op == "step.get")
    return current.get(ns, key).value_or("null");
  if (op == "step.once")
    return boolean(current.once(key, forever));
  if (op == "step.aborted")
    return await_abort(current);
  if (auto delay = duration_of(command["delayMs"]); delay && op == "step.push")
    return json_string(
      current.push(queue_of(command["queue"]), item_of(command), *delay));
  if (op == "step.setState")
    current.set_state(value.is_null() ? std::nullopt
                                      : std::optional{json_of(value)});
  else if (op == "step.push")
    current.push(queue_of(command["queue"]), item_of(command));
  else if (op == "step.schedule")
    current.schedule(queue_of(command["queue"]),
                     {key, json_of(command["data"]),
                      duration_of(command["delayMs"]),
                      duration_of(command["everyMs"])});
  else if (op == "step.cancel")
    current.cancel(queue_of(command["queue"]), key);
  else if (op == "step.put")
    current.put(ns, key, json_of(value), forever);
  else if (op == "step.delete")
    current.remove(ns, key);
  else if (op == "step.incr")
    current.incr(ns, key, command["delta"].integer().value_or(1), forever,
                 {.max = command["max"].integer()});
  else if (op == "step.guard")
    current.guard(locks[command["lock"]]->latest);
  else
    throw unsupported(op);
  return "null";
}

std::string execute_on_lock(const std::string& op, lock_entry& lock) {
  if (op == "lock.release")
    return boolean(lock.broker.release(lock.latest));
  if (op == "lock.run")
    throw unsupported(op);
  auto granted =
    op == "lock.renew"
      ? lock.broker.renew(lock.latest, lock.ttl)
      : lock.broker.acquire(lock.latest.name, lock.latest.owner, lock.ttl);
  lock.latest = granted.value_or(lock.latest);
  return boolean(granted.has_value());
}

void create_client(json_view command) {
  client_options options{.urls = {}, .ca_file = command["caFile"].string()};
  for (auto url : command["urls"].elements())
    options.urls.push_back(url.string());
  if (auto file = command["tokenFile"].string(); !file.empty())
    options.token = [file] {
      std::string token;
      std::ifstream{file} >> token;
      return token;
    };
  constexpr int attempts = 4;
  auto attempt = duration_of(command["timeoutMs"]).value_or(options.timeout);
  options.attempt_timeout = attempt;
  options.timeout = command["impatient"].is_true() ? 0ms : attempts * attempt;
  clients.add(command["name"].string(),
              std::make_shared<client_entry>(client_entry{
                client{options}, command["handleSignals"].is_true()}));
}

void close_client(const std::string& name) {
  auto stopped = workers.take_if([&](auto&, const worker_entry& entry) {
    return entry.client_name == name;
  });
  for (auto& entry : stopped)
    entry->instance.stop();
  for (auto& entry : stopped)
    std::lock_guard has_returned{entry->running};
  clients.take_if([&](auto& candidate, auto&) { return candidate == name; });
}

transaction transaction_of(json_view command) {
  transaction operations;
  for (auto id : command["acks"].elements())
    operations.ack(*messages[id], {.through = command["through"].is_true()});
  for (auto push : command["pushes"].elements())
    operations.push(queue_of(push["queue"]), item_of(push));
  if (auto incr = command["incr"]; !incr.is_null())
    operations.incr(incr["ns"].string(), incr["key"].string(), 1, forever);
  if (auto once = command["once"]; !once.is_null())
    operations.once(once["ns"].string(), once["key"].string(), forever);
  if (auto lock = command["guard"]; !lock.is_null())
    operations.guard(locks[lock]->latest);
  if (command["strict"].is_true())
    operations.strict();
  return operations;
}

std::string push(const client& broker, json_view command, step* current) {
  std::vector<new_message> items;
  for (auto item : command["items"].elements())
    items.push_back(item_of(item));
  std::vector<std::string> results;
  auto send = [&] {
    for (auto& result : broker.push(queue_of(command["queue"]), items))
      results.push_back(object_builder{}
                          .json("duplicate", boolean(result.duplicate))
                          .text("jobName", result.job_name)
                          .finish());
  };
  current&& command["outside"].is_true() ? current->outside(send) : send();
  return json_array(results);
}

std::string pop(const client& broker, json_view command) {
  std::vector<std::string> results;
  for (auto& input : broker.pop(
         command["queue"]["name"].string(),
         {.group = command["group"].string(),
         .batch = static_cast<int>(command["batch"].integer().value_or(1)),
         .from = "all"})) {
    messages.add(input.id, std::make_shared<message>(input));
    results.push_back(message_json(input));
  }
  return json_array(results);
}

std::string ack(const client& broker, json_view command) {
  const std::map<std::string, ack_status> statuses{
    {"completed", ack_status::completed},
    {"failed", ack_status::failed},
    {"retry", ack_status::retry},
    {"dlq", ack_status::dlq}};
  return boolean(broker
                   .ack(*messages[command["message"]],
                        {.status = statuses.at(command["status"].string()),
                         .through = command["through"].is_true()})
                   .success);
}

std::string job_json(const job_info& job) {
  std::vector<std::string> groups;
  for (auto& [name, progress] : job.groups)
    groups.push_back(object_builder{}
                       .text("consumerGroup", name)
                       .text("status", progress.status)
                       .finish());
  return object_builder{}
    .text("name", job.name)
    .text("status", job.status)
    .json("data", job.data.value_or("null"))
    .headers(job.headers)
    .number("attempts", job.attempts)
    .number("retryCount", job.retry_count)
    .text("error", job.error)
    .json("groups", json_array(groups))
    .finish();
}

std::string list_jobs(const client& broker, json_view command) {
  auto page =
    broker.jobs(command["queue"]["name"].string(),
                {command["status"].string(), command["group"].string(),
                 command["partition"].string(),
                 static_cast<int>(command["limit"].integer().value_or(100)),
                 command["after"].string()});
  std::vector<std::string> jobs;
  for (auto& job : page.jobs)
    jobs.push_back(job_json(job));
  object_builder counts;
  for (auto& [status, count] : page.counts)
    counts.number(status, count);
  return object_builder{}
    .json("jobs", json_array(jobs))
    .json("counts", counts.finish())
    .text("nextAfter", page.next_after)
    .finish();
}

std::string execute_on_jobs(const std::string& op, const client& broker,
                            json_view command) {
  auto queue_name = command["queue"]["name"].string();
  auto group = command["group"].string();
  if (op == "jobs")
    return list_jobs(broker, command);
  if (op == "jobs.retry")
    return std::to_string(command["group"].is_null()
                            ? broker.retry_jobs(queue_name)
                            : broker.retry_jobs(queue_name, group));
  if (op == "jobs.cancel") {
    const auto filter = [&](const char* name) {
      return command[name].is_null() ? std::nullopt
                                     : std::optional{command[name].string()};
    };
    return std::to_string(
      broker.cancel_jobs(queue_name, {filter("status"), filter("partition")}));
  }
  if (op == "jobs.schedule") {
    broker.ensure(
      queue_of(command["queue"]),
      {.key = command["key"].string(), .data = "1", .cron = "@yearly"});
    return "null";
  }
  if (op == "jobs.unschedule") {
    broker.cancel(queue_of(command["queue"]), command["key"].string());
    return "null";
  }
  if (op == "jobs.limit") {
    broker.ensure_flow(queue_name, group,
                       {.concurrency = static_cast<int>(
                          command["limit"].integer().value_or(0))});
    return "null";
  }
  auto job = broker.job(queue_name, command["job"].string());
  if (op == "job.replay")
    return boolean(job.replay(group));
  if (op == "job.retry")
    return boolean(job.retry(group));
  if (op == "job.status") {
    auto found = job.status();
    return found ? job_json(*found) : "null";
  }
  auto result = job.cancel();
  if (!result)
    return "null";
  return object_builder{}
    .json("changed", boolean(result->changed))
    .text("status", result->status)
    .finish();
}

std::string execute_on_client(const std::string& op, json_view command,
                              step* current) {
  auto owner = clients[command["client"]];
  auto& broker = owner->broker;
  auto name = command["name"].string();
  if (op == "push")
    return push(broker, command, current);
  if (op.starts_with("job"))
    return execute_on_jobs(op, broker, command);
  if (op == "pop")
    return pop(broker, command);
  if (op == "ack")
    return ack(broker, command);
  if (op == "commit")
    return boolean(
      broker.commit(*transactions[command["transaction"]]).committed);
  if (op == "create")
    broker.configure(queue_of(command["queue"]));
  else if (op == "close")
    close_client(command["client"].string());
  else if (op == "worker")
    create_worker(*owner, command);
  else if (op == "transaction")
    transactions.add(name,
                     std::make_shared<transaction>(transaction_of(command)));
  else if (op == "lock")
    locks.add(name, std::make_shared<lock_entry>(
                      lock_entry{broker,
                                 std::chrono::ceil<std::chrono::seconds>(
                                   duration_of(command["ttlMs"]).value_or(1s)),
                                 {command["key"].string(), name}}));
  else
    throw unsupported(op);
  return "null";
}

std::string execute(json_view command, step* current) {
  auto op = command["op"].string();
  if (op.starts_with("step.") && current)
    return execute_on_step(op, command, *current);
  if (op.starts_with("worker."))
    return execute_on_worker(op, *workers[command["worker"]]);
  if (op.starts_with("lock."))
    return execute_on_lock(op, *locks[command["lock"]]);
  if (!command["client"].is_null())
    return execute_on_client(op, command, current);
  if (op == "client")
    create_client(command);
  else if (op == "block")
    while (!std::filesystem::exists(command["until"].string()))
      std::this_thread::sleep_for(10ms);
  else
    throw unsupported(op);
  return "null";
}

void read_commands() {
  for (std::string line; std::getline(std::cin, line);) {
    if (auto call = json_view{line}["in"]; !call.is_null())
      calls[call]->post(line);
    else
      std::thread{[line] {
        execute_and_reply(json_view{line}, nullptr);
      }}.detach();
  }
}

} // namespace

int main() {
  // Signals go to the main thread, and TSan defers their handlers while a
  // thread reads.
  std::thread{read_commands}.join();
  std::_Exit(0); // commands that are still running use the registries
}
