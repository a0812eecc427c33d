// How a cluster begins, grows, moves and loses a disk, with nothing but
// settings and what docs/cluster.md tells operators to do.

#include "tests/process/load.hpp"

#include <catch2/catch.hpp>

#include <algorithm>

using namespace queen::test;

namespace {

/// Settings for nodes that know each other by these ports.
class plan {
public:
  explicit plan(int nodes) : http_(ports(nodes)), raft_(ports(nodes)) {}

  /// All nodes have other addresses for each other now.
  void move() { raft_ = ports(static_cast<int>(raft_.size())); }
  std::string raft(int id) const { return address(raft_, id); }
  std::string http(int id) const { return address(http_, id); }
  std::string peer(int id) const {
    return std::to_string(id) + "=" + raft(id) + "/" + http(id);
  }
  std::string peers() const {
    std::string out;
    for (int id = 1; id <= static_cast<int>(raft_.size()); ++id)
      out += (id > 1 ? "," : "") + peer(id);
    return out;
  }
  broker::environment of(int id, const std::string& peers) const {
    return {{"PORT", std::to_string(http_[static_cast<size_t>(id) - 1])},
            {"QUEEN_RAFT_NODE_ID", std::to_string(id)},
            {"QUEEN_RAFT_PEERS", peers},
            {"QUEEN_RAFT_TOKEN", "known to the nodes of this test"}};
  }
  broker::environment of(int id) const { return of(id, peers()); }

private:
  static std::vector<uint16_t> ports(int count) {
    std::vector<uint16_t> out(static_cast<size_t>(count));
    std::generate(out.begin(), out.end(), free_port);
    return out;
  }
  static std::string address(const std::vector<uint16_t>& of, int id) {
    return "127.0.0.1:" + std::to_string(of[static_cast<size_t>(id) - 1]);
  }

  std::vector<uint16_t> http_, raft_;
};

using nodes = std::vector<std::unique_ptr<broker>>;

nodes fresh(const plan& places, int count) {
  nodes out;
  for (int id = 1; id <= count; ++id)
    out.push_back(std::make_unique<broker>(places.of(id), broker::later{}));
  return out;
}

int push(broker& to, const std::string& payload) {
  return to.connect()
    .insist("POST", "/api/v1/push",
            R"({"items":[{"queue":"orders","payload":")" + payload + "\"}]}")
    .status;
}

std::vector<std::string> orders(broker& of) {
  auto got = of.connect().insist(
    "POST", "/api/v1/fetch", R"({"entries":[{"queue":"orders","offset":0}]})");
  std::vector<std::string> out;
  if (got.status == 200)
    for (auto answer = got.json();
         auto& r : answer["entries"][0]["records"].GetArray())
      out.emplace_back(r["payload"].GetString());
  std::sort(out.begin(), out.end());
  return out;
}

void stop(nodes& all) {
  for (auto& n : all)
    CHECK(n->terminate() == 0);
}

void start(nodes& all, const plan& places) {
  for (size_t i = 0; i < all.size(); ++i) {
    all[i]->change(places.of(static_cast<int>(i) + 1));
    all[i]->launch();
  }
  for (auto& n : all)
    n->wait_until_healthy();
}

const std::vector<std::string> some{"a", "b", "c"};

} // namespace

TEST_CASE(
  "a node that ran alone gives two new ones its data, and they wait for "
  "it") {
  plan places{3};
  auto all = fresh(places, 3);
  auto& one = *all[0];
  one.change({{"PORT", places.of(1).at("PORT")}});
  one.start();
  for (auto& x : some)
    REQUIRE(push(one, x) == 201);
  REQUIRE(one.terminate() == 0);
  all[1]->launch();
  all[2]->launch();
  // They are there first, know of nobody's data, and take nothing.
  REQUIRE(eventually([&] {
    return all[1]->connect().get("/health").status == 503 &&
           all[2]->connect().get("/health").status == 503;
  }));
  auto refused = all[1]->connect().post(
    "/api/v1/push", R"({"items":[{"queue":"orders","payload":"lost?"}]})");
  CHECK(refused.status == 503);
  one.change(places.of(1));
  one.launch();
  for (auto& n : all)
    n->wait_until_healthy();
  for (auto& n : all)
    CHECK(orders(*n) == some);
  // None of them is needed alone.
  one.kill();
  CHECK(push(*all[1], "d") == 201);
  CHECK(orders(*all[2]).size() == 4);
}

TEST_CASE("a node grows while it serves, member by member") {
  plan places{3};
  auto all = fresh(places, 3);
  auto& one = *all[0];
  one.change(places.of(1, places.peer(1)));
  one.start();
  for (auto& x : some)
    REQUIRE(push(one, x) == 201);
  auto members = std::string{"/api/v1/system/raft/membership"};
  for (int id : {2, 3}) {
    auto more = places.of(id, places.peer(id));
    more["QUEEN_RAFT_JOIN"] = "true";
    all[static_cast<size_t>(id) - 1]->change(more);
    all[static_cast<size_t>(id) - 1]->launch();
    REQUIRE(one.connect()
              .post(members + "/learners", R"({"id":)" + std::to_string(id) +
                                             R"(,"raft":")" + places.raft(id) +
                                             R"(","http":")" + places.http(id) +
                                             "\"}")
              .status == 200);
    CHECK(eventually([&] {
      return one.connect()
               .post(members + "/promote",
                     R"({"ids":[)" + std::to_string(id) + "]}")
               .status == 200;
    }));
  }
  for (auto& n : all)
    n->wait_until_healthy();

  SECTION("and then all of them move to other addresses") {
    stop(all);
    places.move();
    start(all, places);
  }
  one.kill();
  CHECK(push(*all[1], "d") == 201);
  CHECK(orders(*all[2]).size() == 4);
}

TEST_CASE("a member that lost its disk gets everything again, and says that it "
          "is healthy only then") {
  plan places{3};
  auto all = fresh(places, 3);
  start(all, places);
  for (auto& x : some)
    REQUIRE(push(*all[0], x) == 201);
  all[2]->kill();
  all[2]->lose_data();
  all[2]->launch();
  all[2]->wait_until_healthy();
  CHECK(orders(*all[2]) == some);
  // Its vote counts again.
  all[0]->kill();
  CHECK(push(*all[1], "d") == 201);
}

TEST_CASE("a node with the data of another cluster stops, says why, and nobody "
          "loses anything") {
  plan places{3};
  auto all = fresh(places, 3);
  start(all, places);
  for (auto& x : some)
    REQUIRE(push(*all[0], x) == 201);
  all[2]->kill();
  plan elsewhere{1};
  broker stranger{elsewhere.of(1)};
  for (int i = 0; i < 20; ++i)
    REQUIRE(push(stranger, "another's") == 201);
  REQUIRE(stranger.terminate() == 0);
  auto [status, said] = stranger.start_refused(places.of(3));
  INFO(said);
  CHECK(status == 1);
  CHECK(said.find("cluster") != std::string::npos);
  all[2]->launch();
  for (auto& n : all) {
    n->wait_until_healthy();
    CHECK(orders(*n) == some);
  }
}

TEST_CASE("a second node of one id stops and says why") {
  plan places{3};
  auto all = fresh(places, 3);
  start(all, places);
  auto more = places.of(2);
  more["PORT"] = std::to_string(free_port());
  more["QUEEN_RAFT_LISTEN"] = "127.0.0.1:" + std::to_string(free_port());
  broker twin{more, broker::later{}};
  auto [status, said] = twin.start_refused();
  INFO(said);
  CHECK(status == 1);
  CHECK(said.find("QUEEN_RAFT_NODE_ID=2") != std::string::npos);
  CHECK(push(*all[1], "a") == 201);
}

TEST_CASE("what others have in a data directory stays there") {
  broker node{{}, broker::later{}};
  node.launch();
  node.wait_until_healthy();
  REQUIRE(node.terminate() == 0);
  auto mine = node.directory() + "/data/snapshots/mine";
  auto room = node.directory() + "/data/room";
  for (auto& path : {mine, room}) {
    auto file = std::fopen(path.c_str(), "w");
    REQUIRE(file != nullptr);
    std::fclose(file);
  }
  node.start();
  REQUIRE(node.terminate() == 0);
  for (auto& path : {mine, room})
    CHECK(std::remove(path.c_str()) == 0);
}
