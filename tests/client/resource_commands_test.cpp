// The kv, timers, locks, apply and messages commands against a real node.

#include "tests/client/shared_node.hpp"

namespace resource_commands_test {

using namespace queen::test;

TEST_CASE("keys can be set, incremented, checked and listed") {
  queenctl_runner queenctl{node().port()};
  require_success(
    queenctl({"kv", "put", "shop", "order/7", "{\"status\":\"paid\"}"}));
  auto row =
    parsed(require_success(queenctl({"kv", "get", "shop", "order/7"})).out);
  CHECK(row["value"]["status"].GetString() == std::string{"paid"});
  auto version = std::to_string(row["version"].GetInt64());
  CHECK(queenctl({"kv", "get", "shop", "absent"}).code == 4);
  CHECK(queenctl({"kv", "put", "shop", "order/7", "1", "--if-absent"}).code ==
        4);
  CHECK(
    queenctl({"kv", "check", "shop", "order/7", "--expect", "999999"}).code ==
    4);
  require_success(
    queenctl({"kv", "check", "shop", "order/7", "--expect", version}));
  require_success(
    queenctl({"kv", "put", "shop", "order/7", "open", "--expect", version}));
  require_success(
    queenctl({"kv", "incr", "shop", "stock", "5", "--ttl", "1h"}));
  auto decremented =
    parsed(require_success(
             queenctl({"kv", "incr", "shop", "stock", "-2", "--min", "0"}))
             .out);
  CHECK(decremented["value"].GetInt() == 3);
  CHECK(queenctl({"kv", "incr", "shop", "stock", "-9", "--min", "0"}).code ==
        4);
  auto both = require_success(
    queenctl({"kv", "get", "shop", "stock", "order/7", "-o", "table"}));
  CHECK(both.out.find("\"open\"") != both.out.npos);
  CHECK(
    lines(require_success(queenctl({"kv", "ls", "shop", "-o", "ndjson"})).out)
      .size() == 2);
  auto changes = require_success(queenctl({"kv", "watch", "shop", "-n", "2"}));
  CHECK(lines(changes.out).size() == 2);
  require_success(queenctl({"kv", "delete", "shop", "stock"}));
  CHECK(queenctl({"kv", "delete", "shop", "stock"}).code == 4);
  CHECK(require_success(queenctl({"kv", "namespaces", "-o", "table"}))
          .out.find("shop") != std::string::npos);
}

TEST_CASE("timers can be scheduled, shown, cancelled and fired") {
  queenctl_runner queenctl{node().port()};
  require_success(
    queenctl({"timers", "schedule", "reminders", "order-7", "--in", "1h",
              "--data", "\"late\"", "--transaction-id", "order-7-late"}));
  auto described = require_success(
    queenctl({"timers", "get", "reminders", "order-7", "-o", "table"}));
  CHECK(described.out.find("\"late\"") != described.out.npos);
  require_success(
    queenctl({"timers", "schedule", "reminders", "daily", "--cron", "0 9 * * *",
              "--time-zone", "Europe/Berlin", "--data", "{}"}));
  CHECK(lines(require_success(
                queenctl({"timers", "ls", "reminders", "-o", "ndjson"}))
                .out)
          .size() == 2);
  CHECK(require_success(
          queenctl({"timers", "count", "reminders", "-o", "jsonpath={.count}"}))
          .out == "2\n");
  require_success(queenctl({"timers", "cancel", "reminders", "daily"}));
  CHECK(queenctl({"timers", "cancel", "reminders", "daily"}).code == 4);
  require_success(queenctl({"timers", "fire", "reminders", "order-7"}));
  auto popped = parsed(require_success(queenctl({"pop", "reminders"})).out);
  CHECK(popped["data"].GetString() == std::string{"late"});
  CHECK(popped["transactionId"].GetString() == std::string{"order-7-late"});
}

TEST_CASE("a lock has one holder, and the exit code reports who acquired it") {
  queenctl_runner queenctl{node().port()};
  auto held = parsed(require_success(queenctl({"locks", "acquire", "report",
                                               "--ttl", "60s", "--owner", "a"}))
                       .out);
  auto token = std::to_string(held["token"].GetInt64());
  CHECK(queenctl({"locks", "acquire", "report", "--ttl", "60s", "--owner", "b"})
          .code == 4);
  CHECK(queenctl({"locks", "acquire", "other"}).code == 1); // --ttl is required
  require_success(queenctl({"locks", "get", "report"}));
  require_success(
    queenctl({"locks", "release", "report", "--lock-token", token}));
  CHECK(queenctl({"locks", "get", "report"}).code == 4);
}

TEST_CASE("apply configures queues and groups, and rejects an unknown key") {
  queenctl_runner queenctl{node().port()};
  std::string file = "kind: Queue\nname: described\ntask: pay\n"
                     "config:\n  leaseTime: 45\n  deadLetterQueue: false\n";
  require_success(queenctl({"push", "described", "--data", "1"}));
  require_success(
    queenctl({"queue", "configure", "described", "--retry-limit", "9"}));
  auto group = "---\nkind: ConsumerGroup\nname: late\nqueue: described\n"
               "seek-to: end\n";
  auto dry_run =
    require_success(queenctl({"apply", "-f", "-", "--dry-run"}, file + group));
  CHECK(lines(dry_run.out).size() == 2);
  require_success(queenctl({"apply", "-f", "-"}, file + group));
  auto queue =
    parsed(require_success(queenctl({"queue", "get", "described"})).out);
  CHECK(queue["task"].GetString() == std::string{"pay"});
  CHECK(queue["options"]["leaseTime"].GetInt() == 45);
  // Omitted options are reset to their defaults.
  CHECK(queue["options"]["retryLimit"].GetInt() == INT32_MAX);
  CHECK(queenctl({"pop", "described", "--cg", "late", "--wait=false"}).code ==
        4);
  auto rejected = queenctl({"apply", "-f", "-"}, file + "  leaseTme: 5\n");
  CHECK(rejected.code == 1);
  CHECK(rejected.err.find("leaseTme") != rejected.err.npos);
  CHECK(queenctl({"apply", "-f", "-"}, "kind: Topic\nname: x\n").code == 1);
  CHECK(queenctl({"apply", "-f", "-"}, "").code == 4);
  // queenctl accepts every option that the broker reports.
  std::string all_options = "kind: Queue\nname: described\nconfig:\n";
  for (auto& option : queue["options"].GetObject())
    all_options += std::string{"  "} + option.name.GetString() + ": ~\n";
  require_success(queenctl({"apply", "-f", "-", "--dry-run"}, all_options));
}

TEST_CASE("messages can be browsed without being consumed") {
  queenctl_runner queenctl{node().port()};
  require_success(queenctl({"push", "seen", "--data", "{\"total\":5}",
                            "--transaction-id", "order/9"}));
  auto row =
    parsed(lines(require_success(
                   queenctl({"messages", "ls", "--queue", "seen", "--where",
                             "data.total > 1", "-o", "ndjson"}))
                   .out)
             .at(0));
  std::string partition = row["partitionId"].GetString();
  auto message = require_success(
    queenctl({"msg", "get", partition, "order/9", "-o", "table"}));
  CHECK(message.out.find("{\"total\":5}") != message.out.npos);
  require_success(queenctl({"messages", "traces", partition, "order/9"}));
  require_success(queenctl({"traces", "names"}));
  CHECK(queenctl({"messages", "delete", partition, "order/9", "--yes"}).code ==
        4);
  require_success(queenctl({"partition", "ls", "seen"}));
  auto description = require_success(
    queenctl({"partition", "get", "seen", "Default", "-o", "table"}));
  CHECK(description.out.find("Next offset") != description.out.npos);
  CHECK(queenctl({"partition", "get", "seen", "none"}).code == 1);
}

TEST_CASE("list and overview commands succeed on a real node") {
  queenctl_runner queenctl{node().port()};
  require_success(queenctl({"push", "listed", "--data", "1"}));
  for (auto& line :
       std::vector<std::vector<std::string>>{{"namespace", "list"},
                                             {"task", "list"},
                                             {"analytics", "overview"},
                                             {"cg", "lag"},
                                             {"timers", "list"},
                                             {"cluster", "members"},
                                             {"metrics"},
                                             {"version"},
                                             {"server", "check"}}) {
    INFO(line[0] << " " << line.back());
    for (auto format : {"table", "json"}) {
      auto argv = line;
      argv.insert(argv.end(), {"-o", format});
      CHECK_FALSE(require_success(queenctl(argv)).out.empty());
    }
  }
}

TEST_CASE("a purge skips what waits for every group, once it is confirmed") {
  queenctl_runner queenctl{node().port()};
  for (auto payload : {"1", "2", "3"})
    require_success(queenctl({"push", "purged", "--data", payload}));
  for (auto group : {"a", "b"})
    require_success(queenctl({"pop", "purged", "--cg", group, "--auto-ack"}));
  auto pending = [&](const char* group) {
    return parsed(require_success(
                    queenctl({"queue", "depth", "purged", "--cg", group}))
                    .out)["pending"]
      .GetInt();
  };
  auto unconfirmed = queenctl({"queue", "purge", "purged"});
  CHECK(unconfirmed.code == 1);
  CHECK_THAT(unconfirmed.err, Catch::Contains("2 for a, 2 for b."));
  CHECK(pending("a") == 2);
  require_success(queenctl({"queue", "purge", "purged", "--yes"}));
  CHECK(pending("a") == 0);
  CHECK(pending("b") == 0);
  CHECK(queenctl({"queue", "purge", "absent", "--yes"}).code == 1);
}

} // namespace resource_commands_test
