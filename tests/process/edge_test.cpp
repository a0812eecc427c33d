// Clients that behave badly: they get a clear answer, and others are unharmed.

#include "tests/support/cluster.hpp"

#include <boost/asio/ip/tcp.hpp>
#include <catch2/catch.hpp>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <thread>

#include <arpa/inet.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

namespace edge_test {

using namespace queen::test;

namespace {

// A bare socket: an idle client costs the test no more than a number.
int connect_bare(uint16_t port) {
  int fd = ::socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in where{};
  where.sin_family = AF_INET;
  where.sin_port = htons(port);
  where.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (::connect(fd, reinterpret_cast<sockaddr*>(&where), sizeof where) != 0) {
    ::close(fd);
    return -1;
  }
  return fd;
}

void serves(broker& node, const char* queue) {
  auto api = node.connect();
  auto pushed =
    api.post("/api/v1/push", std::string{R"({"items":[{"queue":")"} + queue +
                               R"(","payload":1}]})");
  INFO(pushed.body);
  REQUIRE(pushed.status == 201);
  REQUIRE(api.get(std::string{"/api/v1/pop/queue/"} + queue + "?autoAck=true")
            .status == 200);
}

} // namespace

TEST_CASE("nearly ten thousand idle connections, which is what a node takes") {
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &files);
  auto count =
    std::min<uint64_t>(scale("CONNECTIONS", 9990),
                       files.rlim_cur > 200 ? files.rlim_cur - 200 : 0);
  broker node;
  auto before = node.resident_bytes();
  std::vector<int> idle;
  for (uint64_t i = 0; i < count; ++i) {
    idle.push_back(connect_bare(node.port()));
    REQUIRE(idle.back() >= 0);
  }
  serves(node, "q");
  auto each = (node.resident_bytes() - before) / std::max<uint64_t>(count, 1);
  INFO(each << " bytes a connection");
  CHECK(each < 4096 * sanitizer_memory);
  for (auto fd : idle)
    ::close(fd);
  serves(node, "q");
}

TEST_CASE("a connection keeps no memory of a large answer") {
  constexpr uint64_t answer_bytes = 8 << 20, clients = 40;
  broker node;
  auto push = R"({"items":[{"queue":"q","payload":")" +
              std::string(answer_bytes, 'x') + R"("}]})";
  REQUIRE(node.connect().post("/api/v1/push", push).status == 201);
  auto before = node.resident_bytes();
  std::vector<client> idle;
  for (uint64_t i = 0; i < clients; ++i) {
    auto got =
      idle.emplace_back(node.connect())
        .get("/api/v1/pop/queue/q?subscriptionMode=all&consumerGroup=g" +
             std::to_string(i));
    REQUIRE(got.body.size() > answer_bytes);
  }
  CHECK(eventually([&] {
    return node.resident_bytes() <
           before + clients * answer_bytes / 3 * sanitizer_memory;
  }));
}

TEST_CASE("a client that sends a byte now and then holds up nobody") {
  broker node;
  std::string request = "POST /api/v1/push HTTP/1.1\r\nHost: x\r\n"
                        "Content-Length: 40\r\n\r\n{\"items\":[]}";
  std::vector<int> slow;
  for (int i = 0; i < 20; ++i)
    slow.push_back(connect_bare(node.port()));
  std::atomic<bool> over{false};
  std::thread dripping{[&] {
    for (size_t at = 0; at < request.size() && !over; ++at) {
      for (auto fd : slow)
        (void)!::send(fd, &request[at], 1, MSG_NOSIGNAL);
      std::this_thread::sleep_for(std::chrono::milliseconds(20));
    }
  }};
  for (int i = 0; i < 50; ++i)
    serves(node, "q");
  over = true;
  dripping.join();
  for (auto fd : slow)
    ::close(fd);
}

TEST_CASE("a body at the ceiling is taken, one over it is refused") {
  auto bytes = scale("BODY_BYTES", (64u << 20) / sanitizer_memory);
  broker node{{{"QUEEN_MAX_BODY_BYTES", std::to_string(bytes)}}};
  auto api = node.connect();
  std::string head = R"({"items":[{"queue":"big","payload":")", tail = "\"}]}";
  // An item weighs 1 KiB more than its bytes, and weight has the same limit.
  const auto payload_bytes = bytes - 2048;
  auto body = head + std::string(payload_bytes, 'x') + tail;
  body.resize(bytes, ' ');
  REQUIRE(api.post("/api/v1/push", body).status == 201);
  auto got = api.get("/api/v1/pop/queue/big?autoAck=true");
  REQUIRE(got.status == 200);
  REQUIRE(got.body.size() > payload_bytes);
  auto over = api.post("/api/v1/push", body + " ");
  // The node may close before the client has sent it all.
  REQUIRE((over.status == 413 || over.status == 0));
  serves(node, "q");
  // Nothing of the refused one is there.
  REQUIRE(node.connect().get("/api/v1/pop/queue/big").status == 204);
}

TEST_CASE("what is no HTTP, and half of what is") {
  broker node;
  const char* requests[] = {
    "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03 hello\r\n\r\n",
    "GET / HTTP/3.0\r\n\r\n",
    "POST /api/v1/push HTTP/1.1\r\nContent-Length: -1\r\n\r\n",
    "POST /api/v1/push HTTP/1.1\r\nContent-Length: "
    "99999999999999999999\r\n\r\n",
    "POST /api/v1/push HTTP/1.1\r\nContent-Length: 5\r\nContent-Length: "
    "6\r\n\r\n",
    "POST /api/v1/push HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
    "GET /api/v1/\x01 HTTP/1.1\r\n\r\n",
    "GET  /health  HTTP/1.1\r\n\r\n",
  };
  for (auto bytes : requests) {
    auto api = node.connect();
    auto got = api.raw(bytes);
    INFO(bytes << " -> " << got.status << " " << got.body);
    CHECK(got.status >= 400);
    CHECK(got.status < 500);
    CHECK(got.body.find("\"error\"") != std::string::npos);
  }
  auto api = node.connect();
  auto long_header =
    "GET /health HTTP/1.1\r\nX: " + std::string(70000, 'x') + "\r\n\r\n";
  CHECK(api.raw(long_header).status == 431);
  auto chunked = api.raw("POST /api/v1/push HTTP/1.1\r\nHost: x\r\n"
                         "Transfer-Encoding: chunked\r\n\r\n"
                         "6\r\n{\"item\r\n6\r\ns\":[]}\r\n0\r\n\r\n");
  CHECK(chunked.status == 201);
  CHECK(chunked.body == "[]");
  // Two at once are answered in order.
  auto first = api.raw("GET /health HTTP/1.1\r\nHost: x\r\n\r\n"
                       "GET /nothing HTTP/1.1\r\nHost: x\r\n\r\n");
  CHECK(first.status == 200);
  CHECK(api.raw("").status == 404);
  // A half that never ends is cut off with the node's next stop, not before.
  auto half = node.connect();
  half.send("POST /api/v1/push HTTP/1.1\r\nContent-Le");
  CHECK(node.terminate() == 0);
}

TEST_CASE("SIGTERM answers what is in flight and parked, then ends") {
  broker node;
  // Handed back or told to try again; never left without an answer.
  auto answered = [](const api_response& got) {
    if (got.status != 204 && got.status != 503)
      std::abort();
  };
  std::thread popping{[&] {
    answered(
      node.connect().get("/api/v1/pop/queue/none?wait=true&timeout=60000"));
  }};
  std::thread reading{[&] {
    answered(node.connect().post("/api/v1/fetch", R"({"maxWaitMs":60000,
      "entries":[{"queue":"none","partition":"p","offset":0}]})"));
  }};
  auto api = node.connect();
  // Until both are parked.
  for (int i = 0; i < 1000; ++i)
    REQUIRE(api.get("/health").status == 200);
  CHECK(node.terminate() == 0);
  popping.join();
  reading.join();
  node.start();
  serves(node, "q");
}

TEST_CASE("a message and the lease of who waits for it share a sync") {
  broker node;
  auto consumer = node.connect(), producer = node.connect();
  auto push = [&] {
    return producer
      .post("/api/v1/push", R"({"items":[{"queue":"q","payload":1}]})")
      .status;
  };
  REQUIRE(push() == 201); // the partition is there
  REQUIRE(consumer.get("/api/v1/pop/queue/q?autoAck=true").status == 200);
  // Not before the pop waits; nothing tells from outside whether it does.
  CHECK(eventually([&] {
    auto before = node.machine().syncs.load();
    std::thread waiting{[&] {
      CHECK(consumer.get("/api/v1/pop/queue/q?wait=true&autoAck=true").status ==
            200);
    }};
    std::this_thread::sleep_for(std::chrono::milliseconds{5});
    auto status = push();
    waiting.join();
    return status == 201 && node.machine().syncs == before + 1;
  }));
}

TEST_CASE("who waits while a queue is made again is its group's first one "
          "there, and misses nothing") {
  broker node;
  auto consumer = node.connect(), other = node.connect();
  // Whether the pop is there before the deletion is up to the machine. Each
  // time another queue: a group keeps what it has not read of the last one.
  for (auto queue : {"q1", "q2", "q3", "q4", "q5"}) {
    auto push = [&](const char* partition) {
      auto body = std::string{R"({"items":[{"payload":1,"queue":")"} + queue +
                  R"(","partition":")" + partition + "\"}]}";
      REQUIRE(other.post("/api/v1/push", body).status == 201);
    };
    auto pop = std::string{"/api/v1/pop/queue/"} + queue +
               "?consumerGroup=g&subscriptionMode=new&autoAck=true&wait=true&"
               "timeout=5000";
    push("old");
    consumer.send_call("GET", pop, {});
    auto deleted =
      other.call("DELETE", std::string{"/api/v1/resources/queues/"} + queue);
    REQUIRE(deleted.status == 200);
    push("a");
    auto got = consumer.raw({});
    REQUIRE(got.status == 200);
    CHECK(got.json()["partition"] == "a");
    push("b"); // the group asks again later
    CHECK(consumer.get(pop).status == 200);
  }
}

// Half of 1,024 is for clients, and 1 GB of address space for everything: what
// does not fit is refused, and the node goes on for those that it serves.
TEST_CASE("few files and little memory cost some clients a refusal") {
  if (sanitizer_memory > 1)
    return; // their shadow alone takes more
  broker node{{{"QUEEN_MEMORY_MB", "64"}, {"QUEEN_RAFT_ADMIT_MAX_MB", "32"}},
              broker::deferred{}};
  auto limited = node.directory() + "/limited";
  std::ofstream{limited} << "#!/bin/sh\nulimit -n 1024 && ulimit -v 1048576 && "
                            "exec '"
                         << broker::built_program() << "'\n";
  std::filesystem::permissions(limited, std::filesystem::perms::owner_all);
  node.run(limited);
  node.start();
  auto api = node.connect();
  REQUIRE(api.get("/health").status == 200); // it has its place
  std::vector<int> idle;
  for (int i = 0; i < 1100; ++i)
    idle.push_back(connect_bare(node.port()));
  auto body = R"({"items":[{"queue":"big","payload":")" +
              std::string(4'000'000, 'x') + "\"}]}";
  auto tries = [&](int count) {
    int taken = 0;
    for (int i = 0; i < count; ++i) {
      auto status = api.post("/api/v1/push", body).status;
      taken += status == 201;
      CHECK((status == 201 || status == 429 || status == 503));
    }
    return taken;
  };
  CHECK(tries(40) > 0);
  for (auto fd : idle)
    ::close(fd);
  // More bodies at once than have room.
  std::vector<std::thread> senders;
  std::atomic<int> answered{0};
  for (int i = 0; i < 20; ++i)
    senders.emplace_back([&] {
      auto status = node.connect().post("/api/v1/push", body).status;
      answered += status == 201 || status == 429 || status == 503;
    });
  for (auto& each : senders)
    each.join();
  CHECK(answered == 20);
  auto popped = api.get("/api/v1/pop/queue/big?batch=200");
  CHECK(popped.status == 200);
  serves(node, "q");
  CHECK(node.terminate() == 0);
}

TEST_CASE("errors of any length fill no answer and no memory") {
  broker node;
  auto api = node.connect();
  auto trace = std::string(2'000'000, 'e');
  constexpr int count = 30;
  for (int i = 0; i < count; ++i) {
    REQUIRE(api.post("/api/v1/push", R"({"items":[{"queue":"d","payload":1}]})")
              .status == 201);
    auto popped = api.get("/api/v1/pop/queue/d").json();
    std::string ack = R"({"status":"dlq","transactionId":")";
    ack += popped["messages"][0]["transactionId"].GetString();
    ack += R"(","partitionId":")";
    ack += popped["partitionId"].GetString();
    ack += R"(","error":")" + trace + "\"}";
    REQUIRE(api.post("/api/v1/ack", ack).json()[0]["success"].GetBool());
  }
  auto listed = api.get("/api/v1/dlq?queue=d&limit=1000");
  CHECK(listed.json()["total"].GetInt() == count);
  CHECK(listed.body.size() < size_t{count} * 70'000);
}

} // namespace edge_test
