// Several real nodes: any of them answers, and whatever happens to one of them
// loses nothing and does nothing twice. docs/hacking.md has the full run.

#include "tests/process/histories.hpp"
#include "tests/process/load.hpp"
#include "tests/support/certificates.hpp"
#include "tests/support/cluster.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <chrono>
#include <random>
#include <thread>

namespace cluster_test {

using namespace queen::test;
using clock_type = std::chrono::steady_clock;

namespace {

void check_everywhere(cluster& nodes, const ledger& book, histories& others) {
  check_everywhere(nodes, book);
  for (auto& c : others.check())
    FAIL_CHECK(c);
}

// What cannot be kept is refused, and a node that cannot go on says why.
void check_full(broker& node) {
  auto push = R"({"items":[{"queue":"other","payload":1}]})";
  api_response got;
  CHECK(eventually([&] {
    got = node.connect().post("/api/v1/push", push);
    return got.status == 507;
  }));
  CHECK(got.json()["code"] == "storage_full");
  node.kill();
  auto [status, said] = node.start_expecting_failure();
  INFO(said);
  CHECK(status == 1);
  CHECK(said.find("No space left on device") != std::string::npos);
}

} // namespace

TEST_CASE("any node answers anything, with what was written anywhere") {
  certificates made;
  broker::environment more;
  if (GENERATE(false, true))
    more = {{"QUEEN_RAFT_TLS_CERT", made.cert("node", "nodes")},
            {"QUEEN_RAFT_TLS_KEY", made.key("node")},
            {"QUEEN_RAFT_TLS_CA", made.authority("nodes")}};
  INFO("over TLS: " << !more.empty());
  cluster nodes{3, more};
  for (int id = 1; id <= 3; ++id) {
    auto key = "/api/v1/kv/k/" + std::to_string(id);
    auto put = nodes.node(id).connect().call_with_retry(
      "PUT", key, R"({"value":1,"forever":true})");
    REQUIRE(put.status == 200);
    for (int other = 1; other <= 3; ++other)
      CHECK(nodes.node(other)
              .connect()
              .call_with_retry("GET", key)
              .json()["found"]
              .GetBool());
  }
  // A long poll on one node, fed through another.
  int leader = nodes.wait_for_leader();
  int a = leader % 3 + 1, b = a % 3 + 1;
  api_response popped;
  std::thread waiting{[&] {
    popped = nodes.node(a).connect().call_with_retry(
      "GET", "/api/v1/pop/queue/q?wait=true&timeout=30000");
  }};
  auto pushed = nodes.node(b).connect().call_with_retry(
    "POST", "/api/v1/push", R"({"items":[{"queue":"q","payload":7}]})");
  waiting.join();
  CHECK(pushed.status == 201);
  REQUIRE(popped.status == 200);
  CHECK(popped.json()["messages"][0]["data"].GetInt() == 7);
}

TEST_CASE("what is done behind the clients' backs does not go unnoticed") {
  cluster nodes{1};
  histories clients{nodes};
  auto api = nodes.node(1).connect();
  const std::string queue = "/api/v1/resources/queues/work";
  REQUIRE(eventually([&] {
    auto got = api.get(queue);
    return got.status == 200 && got.json()["completed"].GetInt() > 9;
  }));
  clients.stop();
  for (auto [method, path, body] : {
         std::array{"PUT", "/api/v1/kv/history/k0",
                    R"({"value":1,"forever":true})"},
         std::array{"DELETE", queue.c_str(), ""},
         std::array{"POST", "/api/v1/push",
                    R"({"items":[{"queue":"work","partition":"p0",
                       "transactionId":"stranger","payload":1}]})"},
         std::array{"POST", "/api/v1/timers",
                    R"({"operations":[{"op":"schedule","queue":"late",
                       "timerKey":"t","txn":"stranger","delayMs":1,
                       "payload":1}]})"},
       })
    REQUIRE(api.call(method, path, body).status / 100 == 2);
  std::string all;
  for (auto& c : clients.check())
    all += c + "\n";
  INFO(all);
  for (auto what : {"key k0 is not linearizable", "acknowledged and is lost",
                    "stranger was pushed by nobody", "again after its ack",
                    "timer stranger is nobody's"})
    CHECK(all.find(what) != std::string::npos);
}

TEST_CASE("nodes die, stop and come back, and no step is lost or done twice") {
  cluster nodes{3};
  ledger book;
  histories others{nodes};
  {
    load clients{nodes, book};
    auto faults = scale("FAULTS", 6);
    for (uint64_t round = 0; round < faults; ++round) {
      wait_for_acknowledgements(book, 100);
      // Twice in three times it is the leader's turn.
      int leader = nodes.wait_for_leader();
      int victim = round % 3 == 2 ? leader % 3 + 1 : leader;
      if (round % 2 == 0) {
        nodes.node(victim).kill();
        wait_for_acknowledgements(book, 100);
        nodes.node(victim).launch();
      } else {
        nodes.pause(victim);
        wait_for_acknowledgements(book, 100);
        nodes.resume(victim);
      }
    }
    wait_for_acknowledgements(book, 100);
  }
  check_everywhere(nodes, book, others);
}

TEST_CASE("whichever wires are cut, no step is lost or done twice") {
  cluster nodes{3};
  ledger book;
  histories others{nodes};
  {
    load clients{nodes, book};
    auto faults = scale("CUTS", 4);
    for (uint64_t round = 0; round < faults; ++round) {
      wait_for_acknowledgements(book, 100);
      int leader = nodes.wait_for_leader();
      int a = leader % 3 + 1, b = a % 3 + 1;
      switch (round % 4) {
      case 0: // the leader is alone
        nodes.partition(leader, a);
        nodes.partition(leader, b);
        break;
      case 1: // it speaks and hears nobody
        nodes.network().cut(a, leader);
        nodes.network().cut(b, leader);
        break;
      case 2: // a follower is alone
        nodes.partition(a, b);
        nodes.partition(a, leader);
        break;
      default: // a bridge: the third still hears both
        nodes.partition(leader, a);
      }
      wait_for_acknowledgements(book, 100);
      nodes.network().heal_all();
    }
    wait_for_acknowledgements(book, 100);
  }
  check_everywhere(nodes, book, others);
}

TEST_CASE("whatever disks and clocks do, no step is lost or done twice") {
  cluster nodes{3};
  ledger book;
  histories others{nodes};
  {
    load clients{nodes, book};
    auto faults = scale("MACHINES", 3);
    for (uint64_t round = 0; round < faults; ++round) {
      wait_for_acknowledgements(book, 100);
      int leader = nodes.wait_for_leader();
      auto& node = nodes.node(leader);
      switch (round % 3) {
      case 0: // its log is the slowest
        node.machine().sync_takes_ms = 300;
        wait_for_acknowledgements(book, 50);
        node.machine().sync_takes_ms = 0;
        break;
      case 1: // who leads next is ten minutes ahead, and later behind
        for (int id = 1; id <= 3; ++id)
          nodes.node(id).machine().clock_ahead_s = round % 2 == 0 ? -600 : 600;
        node.kill();
        wait_for_acknowledgements(book, 100);
        node.launch();
        break;
      default:
        node.machine().disk_full = true;
        check_full(node);
        wait_for_acknowledgements(book, 100);
        node.machine().disk_full = false;
        node.launch();
      }
    }
    wait_for_acknowledgements(book, 100);
  }
  check_everywhere(nodes, book, others);
}

TEST_CASE("clocks that jump by minutes end no lease, no key and no delay") {
  cluster nodes{3};
  auto api = nodes.node(nodes.wait_for_leader()).connect();
  REQUIRE(committed(api.post("/api/v1/transaction", R"({
    "operations":[{"type":"push","queue":"q","payload":1}],
    "kv":[{"op":"put","ns":"n","key":"k","value":1,"ttlSeconds":60}],
    "timers":[{"op":"schedule","queue":"later","timerKey":"t",
               "delayMs":60000,"payload":"eyJ4IjoxfQ=="}]})")));
  auto popped = api.get("/api/v1/pop/queue/q?leaseSeconds=60").json();
  for (int ahead : {600, -600}) {
    for (int id = 1; id <= 3; ++id)
      nodes.node(id).machine().clock_ahead_s = ahead;
    int leader = nodes.wait_for_leader();
    REQUIRE(nodes.node(leader).terminate() == 0);
    auto other = nodes.node(leader % 3 + 1).connect();
    // Whatever is due by now has fired when this one has.
    const auto soon = "soon" + std::to_string(ahead);
    const auto timer = R"({"timers":[{"op":"schedule","timerKey":"t",
      "delayMs":1,"payload":"eyJ4IjoxfQ==","queue":")" +
                       soon + "\"}]}";
    REQUIRE(committed(other.post("/api/v1/transaction", timer)));
    CHECK(other.get("/api/v1/pop/queue/" + soon + "?wait=true").status == 200);
    CHECK(other.get("/api/v1/pop/queue/later").status == 204);
    CHECK(other.get("/api/v1/pop/queue/q").status == 204);
    CHECK(other.get("/api/v1/kv/n/k").json()["found"].GetBool());
    nodes.node(leader).start();
  }
  auto& message = popped["messages"][0];
  auto acked = nodes.node(1).connect().post(
    "/api/v1/ack", std::string{R"({"transactionId":")"} +
                     message["transactionId"].GetString() +
                     R"(","partitionId":")" +
                     popped["partitionId"].GetString() + R"(","leaseId":")" +
                     popped["leaseId"].GetString() + "\"}");
  INFO(acked.body);
  CHECK(acked.json()[0]["success"].GetBool());
}

TEST_CASE("nodes that restart one after the other cost no client a call") {
  cluster nodes{3};
  ledger book;
  histories others{nodes};
  {
    load clients{nodes, book, 60};
    auto first = nodes.wait_for_leader();
    auto restarts = scale("RESTARTS", 3);
    for (uint64_t round = 0; round < restarts; ++round) {
      wait_for_acknowledgements(book, 100);
      auto& node = nodes.node((first + static_cast<int>(round)) % 3 + 1);
      CHECK(node.terminate() == 0);
      node.start();
    }
    wait_for_acknowledgements(book, 100);
    clients.stop();
    WARN("slowest call over " << restarts << " restarts: " << clients.slowest()
                              << " ms");
    INFO(clients.last_unknown());
    CHECK(book.unknown() == 0);
  }
  check_everywhere(nodes, book, others);
}

TEST_CASE("without a majority a node says so at once, and goes on with one") {
  cluster nodes{3};
  int leader = nodes.wait_for_leader();
  int last = leader % 3 + 1;
  for (int id = 1; id <= 3; ++id)
    if (id != last)
      nodes.node(id).kill();
  auto api = nodes.node(last).connect();
  auto push = R"({"items":[{"queue":"q","payload":1}]})";
  REQUIRE(eventually([&] { return api.get("/health").status == 503; }));
  // The first calls may wait for an election that could still succeed.
  api_response got;
  REQUIRE(eventually([&] {
    auto start = clock_type::now();
    got = api.post("/api/v1/push", push);
    return got.status == 503 && ms_since(start) < 1000;
  }));
  CHECK(got.headers.count("retry-after") == 1);
  CHECK(got.json()["code"] == "no_leader");
  nodes.node(leader).launch();
  REQUIRE(
    eventually([&] { return api.post("/api/v1/push", push).status == 201; }));
}

TEST_CASE("of five nodes two may be cut off or down") {
  cluster nodes{5};
  auto push = R"({"items":[{"queue":"q","payload":1}]})";
  int leader = nodes.wait_for_leader();
  int other = leader % 5 + 1;
  auto others_go_on = [&] {
    for (int id = 1; id <= 5; ++id)
      if (id != leader && id != other)
        CHECK(nodes.node(id)
                .connect()
                .call_with_retry("POST", "/api/v1/push", push)
                .status == 201);
  };
  for (int id = 1; id <= 5; ++id)
    if (id != leader && id != other) {
      nodes.partition(id, leader);
      nodes.partition(id, other);
    }
  others_go_on();
  nodes.network().heal_all();
  for (int id : {leader, other}) {
    nodes.node(id).wait_until_healthy();
    nodes.node(id).kill();
  }
  others_go_on();
}

TEST_CASE("every node tells how all of them are, also when one is down") {
  cluster nodes{3};
  int leader = nodes.settle_leadership();
  int follower = leader % 3 + 1, lost = follower % 3 + 1;
  auto api = nodes.node(follower).connect();
  const std::string base = "/api/v1/raft/";
  auto reachable = [&](const char* route) {
    int count = 0;
    for (auto answer = api.get(base + route).json();
         auto& m : answer["members"].GetArray())
      count += m["reachable"].GetBool();
    return count;
  };
  // An election needs only two, so the leader may not have heard the third yet.
  REQUIRE(eventually([&] { return reachable("liveness") == 3; }));
  CHECK(reachable("members") == 3);
  auto own = api.get(base + "status").json();
  CHECK(own["nodeId"].GetInt() == follower);
  CHECK(own["leaderId"].GetInt() == leader);
  CHECK(own["state"] == "follower");
  CHECK(own["replication"].IsNull());
  auto told = api.get("/api/v1/system/raft/membership").json();
  CHECK(told["ok"].GetBool());
  auto& membership = told["membership"];
  CHECK(membership["source"] == "follower");
  for (auto& m : membership["members"].GetArray()) {
    CHECK(m["live"].GetBool());
    CHECK(m["lastAckMs"].IsNull() == (m["nodeId"].GetInt() == leader));
  }
  nodes.node(lost).kill();
  CHECK(eventually([&] { return reachable("liveness") == 2; }));
  CHECK(reachable("members") == 2);
  for (auto answer = api.get(base + "members").json();
       auto& m : answer["members"].GetArray())
    CHECK(m["error"].IsNull() == (m["nodeId"].GetInt() != lost));
}

TEST_CASE("a node joins, votes, and another one leaves") {
  cluster nodes{3};
  auto api = nodes.node(1).connect();
  REQUIRE(api.post("/api/v1/push", R"({"items":[{"queue":"q","payload":1}]})")
            .status == 201);
  int fresh = nodes.add_joiner();
  const std::string base = "/api/v1/system/raft/membership";
  auto learner = R"({"id":)" + std::to_string(fresh) + R"(,"raft":")" +
                 nodes.raft_address(fresh) + R"(","http":")" +
                 nodes.http_address(fresh) + R"("})";
  REQUIRE(api.post(base + "/learners", learner).status == 200);
  auto promote = R"({"ids":[)" + std::to_string(fresh) + "]}";
  REQUIRE(eventually(
    [&] { return api.post(base + "/promote", promote).status == 200; }));
  int gone = nodes.wait_for_leader();
  int other = gone % 3 + 1;
  auto rest = nodes.node(other).connect();
  // The leader may go too; the call is carried on by the next one.
  REQUIRE(
    rest.call("DELETE", base + "/members/" + std::to_string(gone)).status ==
    200);
  nodes.node(gone).kill();
  auto members = rest.get(base).json();
  auto& group = members["groups"][0];
  CHECK(group["members"].Size() == 3);
  nodes.node(fresh).wait_until_healthy();
  auto popped = nodes.node(fresh).connect().get("/api/v1/pop/queue/q");
  REQUIRE(popped.status == 200);
  CHECK(popped.json()["messages"].Size() == 1);
}

namespace {

// Messages that no compression makes smaller, in about that many megabytes.
void fill(cluster& nodes, uint64_t megabytes) {
  std::mt19937_64 chance;
  std::string noise(4 << 20, 0);
  for (auto& c : noise)
    c = static_cast<char>('0' + chance() % 64 % 43); // none is a quote
  auto api = nodes.node(nodes.wait_for_leader()).connect();
  for (uint64_t n = 0; n < megabytes; ++n) {
    std::string body = R"({"items":[)";
    for (int i = 0; i < 16; ++i)
      body += std::string{i ? "," : ""} + R"({"queue":"bulk","payload":")" +
              noise.substr(chance() % (noise.size() - 65536), 65536) + "\"}";
    REQUIRE(api.post("/api/v1/push", body + "]}").status == 201);
  }
}

} // namespace

TEST_CASE("a node that lost its disk joins anew while clients go on writing") {
  cluster nodes{3};
  auto megabytes = scale("REJOIN_MB", 20);
  fill(nodes, megabytes);
  ledger book;
  {
    load clients{nodes, book};
    wait_for_acknowledgements(book, 1000);
    auto before = clients.latencies();
    int lost = nodes.wait_for_leader() % 3 + 1;
    nodes.node(lost).kill();
    // Removed first: a voter that forgot its votes could vote again.
    auto api = nodes.node(lost % 3 + 1).connect();
    const std::string base = "/api/v1/system/raft/membership";
    auto id = std::to_string(lost);
    REQUIRE(api.call("DELETE", base + "/members/" + id).status == 200);
    auto start = clock_type::now();
    nodes.rejoin(lost);
    auto learner = R"({"id":)" + id + R"(,"raft":")" +
                   nodes.raft_address(lost) + R"(","http":")" +
                   nodes.http_address(lost) + "\"}";
    auto joined = api.post(base + "/learners", learner);
    INFO(joined.body);
    REQUIRE(joined.status == 200);
    REQUIRE(eventually(
      [&] {
        return api.post(base + "/promote", R"({"ids":[)" + id + "]}").status ==
               200;
      },
      900));
    auto took = ms_since(start);
    WARN(megabytes << " MB there, voting again after " << took
                   << " ms\nbefore: " << before
                   << "\nmeanwhile: " << clients.latencies());
    wait_for_acknowledgements(book, 100);
  }
  check_everywhere(nodes, book);
}

TEST_CASE("one node goes on alone when the others are lost for good") {
  cluster nodes{3};
  auto push = R"({"items":[{"queue":"q","payload":1}]})";
  REQUIRE(nodes.node(1).connect().post("/api/v1/push", push).status == 201);
  int leader = nodes.wait_for_leader();
  int left = leader % 3 + 1;
  auto applied = [&](int id) {
    auto health = nodes.node(id).connect().get("/health").json();
    return health["raft"]["applied"].GetUint64();
  };
  // The push needed only one of the two others, and not yet this one perhaps.
  auto pushed = applied(leader);
  REQUIRE(eventually([&] { return applied(left) >= pushed; }));
  for (int id = 1; id <= 3; ++id)
    nodes.node(id).kill();
  auto alone = nodes.standalone_environment(left);
  alone["QUEEN_RAFT_RECOVER"] = "true";
  for (int start = 0; start < 2; ++start) {
    nodes.node(left).change(alone);
    nodes.node(left).start();
    auto api = nodes.node(left).connect();
    CHECK(api.post("/api/v1/push", push).status == 201);
    CHECK(ids_of(api, "q", "Default").size() == 2u + start);
    nodes.node(left).kill();
    alone.erase("QUEEN_RAFT_RECOVER"); // its log says so from now on
  }
}

TEST_CASE("a forced recovery issues no version twice and resets watches") {
  cluster nodes{3};
  auto put = [](broker& node, const std::string& key) {
    auto written = node.connect().call_with_retry(
      "PUT", "/api/v1/kv/flags/" + key, R"({"value":1,"forever":true})");
    REQUIRE(written.status == 200);
    return written.json()["version"].GetUint64();
  };
  auto watch = [](broker& node, uint64_t after) {
    return node.connect()
      .call_with_retry("POST", "/api/v1/kv/watch",
                       R"({"ns":"flags","prefix":"","timeoutMs":100,"after":)" +
                         std::to_string(after) + "}")
      .json();
  };
  // The survivor knows the tenant and its watch, or neither.
  if (GENERATE(true, false)) {
    put(nodes.node(3), "a");
    watch(nodes.node(3), 0);
  }
  nodes.node(3).terminate();
  put(nodes.node(1), "b");
  const auto lost = put(nodes.node(1), "c");
  nodes.node(1).kill();
  nodes.node(2).kill();
  auto alone = nodes.standalone_environment(3);
  alone["QUEEN_RAFT_RECOVER"] = "true";
  nodes.node(3).change(alone);
  nodes.node(3).start();
  CHECK(put(nodes.node(3), "d") > lost);
  CHECK(watch(nodes.node(3), lost)["reset"].GetBool());
}

} // namespace cluster_test
