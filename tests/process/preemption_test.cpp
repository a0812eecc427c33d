// Real nodes with many threads, which are stopped in the middle of handlers
// (preemption/preempter.cpp).

#include "tests/process/histories.hpp"
#include "tests/process/load.hpp"

#include <catch2/catch.hpp>

#include <future>

namespace preemption_test {

using namespace queen::test;

namespace {

constexpr int poll_ms = 25000;

struct preempted_cluster : cluster {
  preempted_cluster(int count, broker::environment settings)
    : cluster(count, with_preempter(std::move(settings))) {
    for (int id = 1; id <= count; ++id)
      node(id).machine().unlocks_per_preemption = 101;
  }

  static broker::environment with_preempter(broker::environment settings) {
    settings["LD_PRELOAD"] = PREEMPTER_LIBRARY;
    settings["QUEEN_CORES"] = "8";
    settings["QUEEN_RETENTION_INTERVAL_MS"] = "10";
    return settings;
  }
  client connect(uint64_t choice) {
    return node(static_cast<int>(choice % static_cast<uint64_t>(size())) + 1)
      .connect();
  }
};

/// A long poll, and the transaction that must end it with the value "v#". Each
/// `#` stands for the round's number, and `@` for the poll's timeout.
struct wake_up {
  std::string path;
  std::string body; // empty: a GET
  std::string cause;
};

std::vector<wake_up> wake_ups() {
  const std::string wait =
    "consumerGroup=g&subscriptionMode=all&autoAck=true&wait=true&timeout=@";
  const auto push = [](const std::string& queue, const std::string& partition) {
    return R"({"operations":[{"type":"push","payload":"v#","queue":")" + queue +
           R"(","partition":")" + partition + "\"}]}";
  };
  const auto put = [](const std::string& ns) {
    return R"({"kv":[{"op":"put","key":"k#-","value":"v#","forever":true,"ns":")" +
           ns + "\"}]}";
  };
  return {
    {"pop/queue/known?" + wait, "", push("known", "p")},
    {"pop/queue/new#?" + wait, "", push("new#", "p")},
    {"pop/queue/named/partition/p#?" + wait, "", push("named", "p#")},
    {"pop?namespace=shop&" + wait, "", push("shop.orders", "p#")},
    {"pop/queue/jobs?" + wait, "", push("jobs", "p")},
    {"pop/queue/filtered?where=data!%3D'other'&" + wait, "",
     R"({"operations":[{"type":"push","queue":"filtered","payload":"other"},
         {"type":"push","queue":"filtered","partition":"p","payload":"v#"}]})"},
    {"pop/queue/timed?" + wait, "",
     R"({"timers":[{"op":"schedule","queue":"timed","timerKey":"t",
                    "delayMs":1,"data":"v#"}]})"},
    {"fetch", R"({"entries":[{"queue":"log","partition":"p","offset":#}],
         "maxWaitMs":@})",
     push("log", "p")},
    {"kv/watch", R"({"ns":"a","key":"k#-","after":0,"timeoutMs":@})", put("a")},
    {"kv/watch", R"({"ns":"b","prefix":"k#-","after":0,"timeoutMs":@})",
     put("b")},
  };
}

std::string in_round(const std::string& pattern, uint64_t round) {
  std::string out;
  for (char letter : pattern)
    out += letter == '#'   ? std::to_string(round)
           : letter == '@' ? std::to_string(poll_ms)
                           : std::string{letter};
  return out;
}

/// Applies once, however often it is sent.
api_response commit_once(client api, const std::string& body) {
  static std::atomic<uint64_t> keys{0};
  return api.call_with_retry("POST", "/api/v1/transaction", body,
                             "Idempotency-Key: " + std::to_string(++keys) +
                               "\r\n");
}

// Nothing else is written until the poll has returned, because a later write
// would hide a lost wake-up.
void check_wake_ups(preempted_cluster& nodes) {
  std::mt19937_64 random;
  REQUIRE(nodes.connect(0)
            .call_with_retry("POST", "/api/v1/configure",
                             R"({"queue":"jobs","options":{"unordered":true}})")
            .status == 200);
  REQUIRE(committed(commit_once(nodes.connect(0), R"({"operations":[
    {"type":"push","queue":"log","partition":"p","payload":0}]})")));
  for (uint64_t round = 1; round <= scale("WAKE_UPS", 25); ++round) {
    for (const auto& kind : wake_ups()) {
      // The poll starts before, during or after its cause.
      const std::chrono::microseconds poll_delay{
        static_cast<int64_t>(random() % 8000) - 2000};
      auto cause = std::async(std::launch::async, [&, choice = random()] {
        std::this_thread::sleep_for(-poll_delay);
        return commit_once(nodes.connect(choice), in_round(kind.cause, round));
      });
      std::this_thread::sleep_for(poll_delay);
      const auto started = clock_type::now();
      const auto polled = nodes.connect(random()).call_with_retry(
        kind.body.empty() ? "GET" : "POST",
        "/api/v1/" + in_round(kind.path, round), in_round(kind.body, round));
      INFO("round " << round << ", " << kind.path << ": " << polled.body);
      // A poll that reaches its timeout may still find the value.
      REQUIRE(ms_since(started) < poll_ms);
      REQUIRE(committed(cause.get()));
      REQUIRE(polled.body.find(in_round("\"v#\"", round)) != std::string::npos);
    }
  }
}

// Writers increment two keys together. A read shows them equal, and no lower
// than any response before it did.
void check_reads(preempted_cluster& nodes) {
  const std::string increment = R"({"kv":[
    {"op":"incr","ns":"pair","key":"k1","delta":1,"forever":true},
    {"op":"incr","ns":"pair","key":"k2","delta":1,"forever":true}]})";
  const std::array reads{
    R"({"operations":[{"op":"getPrefix","ns":"pair","prefix":"k"}]})",
    R"({"operations":[{"op":"getMany","ns":"pair","keys":["k1","k2"]}]})"};
  REQUIRE(committed(commit_once(nodes.connect(0), increment)));
  std::atomic<uint64_t> acknowledged{1};
  std::vector<std::jthread> writers;
  for (uint64_t writer = 0; writer < 3; ++writer)
    writers.emplace_back([&, writer](const std::stop_token& stop) {
      while (!stop.stop_requested())
        acknowledged +=
          committed(commit_once(nodes.connect(writer), increment));
    });
  uint64_t last_read = 0;
  for (uint64_t round = 0; round < scale("READS", 300); ++round) {
    const auto least = std::max(last_read, acknowledged.load());
    const auto response =
      nodes.connect(round)
        .call_with_retry("POST", "/api/v1/kv", reads[round % 2])
        .json();
    const auto& rows = response["results"][0]["rows"];
    last_read = rows[0]["value"].GetUint64();
    REQUIRE(rows[1]["value"].GetUint64() == last_read);
    REQUIRE(last_read >= least);
  }
  CHECK(last_read > 1);
}

} // namespace

TEST_CASE("under preemption no wake-up is lost, and no read is stale or torn") {
  // An election would wake every waiter.
  preempted_cluster nodes{GENERATE(1, 3), {{"QUEEN_RAFT_ELECTION_MS", "3000"}}};
  INFO(nodes.size() << " nodes");
  // So would the transfer to the preferred node, and it can lose the batch of
  // an autoAck pop.
  REQUIRE(eventually([&] { return nodes.leader() == 1; }));
  check_wake_ups(nodes);
  check_reads(nodes);
  CHECK(nodes.node(1).machine().preemptions.load() > 0);
}

TEST_CASE("histories are linearizable under preemption and faults, with "
          "several Raft groups") {
  preempted_cluster nodes{3, {{"QUEEN_RAFT_GROUPS", "3"}}};
  ledger writes;
  histories clients{nodes};
  {
    load steps{nodes, writes};
    // Each kind of fault visits every node, and so the leader of each group.
    for (uint64_t round = 0; round < scale("FAULTS", 6); ++round) {
      wait_for_acknowledgements(writes, 50);
      const int victim = static_cast<int>(round % 3) + 1;
      if (round / 3 % 2 == 0) {
        nodes.partition(victim, victim % 3 + 1);
        nodes.partition(victim, (victim + 1) % 3 + 1);
        wait_for_acknowledgements(writes, 50);
        nodes.network().heal_all();
      } else {
        nodes.node(victim).kill();
        wait_for_acknowledgements(writes, 50);
        nodes.node(victim).launch();
      }
      nodes.node(victim).wait_until_healthy();
    }
  }
  check_everywhere(nodes, writes);
  for (const auto& complaint : clients.check())
    FAIL_CHECK(complaint);
}

} // namespace preemption_test
