#include "tests/support/cluster.hpp"

#include <catch2/catch.hpp>

#include <sys/wait.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <thread>

namespace queen::test {

cluster::cluster(int nodes, broker::environment more,
                 const std::string& program,
                 const std::function<void(int id, broker&)>& prepare)
  : more_(std::move(more)) {
  for (int id = 1; id <= nodes; ++id)
    ports_.push_back({free_port(), free_port()});
  for (int id = 1; id <= nodes; ++id) {
    nodes_.push_back(
      std::make_unique<broker>(environment_of(id), broker::deferred{}));
    nodes_.back()->run(program);
    if (prepare)
      prepare(id, *nodes_.back());
    nodes_.back()->launch();
  }
  for (auto& n : nodes_)
    n->wait_until_healthy();
}

std::string cluster::raft_address(int id) const {
  return "127.0.0.1:" +
         std::to_string(ports_.at(static_cast<size_t>(id) - 1).raft);
}

std::string cluster::http_address(int id) const {
  return "127.0.0.1:" +
         std::to_string(ports_.at(static_cast<size_t>(id) - 1).http);
}

// Each node reaches the others over wires of its own.
broker::environment cluster::environment_of(int id) {
  auto out = more_;
  std::string peers;
  for (int i = 1; i <= static_cast<int>(ports_.size()); ++i) {
    auto raft = raft_address(i);
    if (i != id)
      raft = "127.0.0.1:" + std::to_string(wires_.lay(
                              id, i, ports_[static_cast<size_t>(i) - 1].raft));
    peers += (i > 1 ? "," : "") + std::to_string(i) + "=" + raft + "/" +
             http_address(i);
  }
  out["QUEEN_RAFT_PEERS"] = peers;
  out["QUEEN_RAFT_NODE_ID"] = std::to_string(id);
  out["QUEEN_RAFT_TOKEN"] = "known to the nodes of this test";
  out["PORT"] = std::to_string(ports_[static_cast<size_t>(id) - 1].http);
  return out;
}

broker::environment cluster::standalone_environment(int id) {
  auto out = environment_of(id);
  out["QUEEN_RAFT_PEERS"] =
    std::to_string(id) + "=" + raft_address(id) + "/" + http_address(id);
  return out;
}

int cluster::add_joiner() {
  ports_.push_back({free_port(), free_port()});
  auto id = static_cast<int>(ports_.size());
  auto environment = environment_of(id);
  environment["QUEEN_RAFT_JOIN"] = "true";
  nodes_.push_back(
    std::make_unique<broker>(std::move(environment), broker::deferred{}));
  nodes_.back()->launch();
  return id;
}

void cluster::rejoin(int id) {
  auto environment = environment_of(id);
  environment["QUEEN_RAFT_JOIN"] = "true";
  node(id).change(std::move(environment));
  node(id).lose_data();
  node(id).launch();
}

int cluster::leader(int except) {
  for (int id = 1; id <= size(); ++id) {
    if (id == except || node(id).pid() == 0 || paused_.count(id) != 0)
      continue;
    auto got = node(id).connect().get("/health");
    if (got.status != 200)
      continue;
    if (auto leader = got.json()["raft"]["groups"][0]["leader"].GetInt();
        leader != except)
      return leader;
  }
  return 0;
}

int cluster::wait_for_leader(int except) {
  int found = 0;
  REQUIRE(eventually([&] { return (found = leader(except)) != 0; }));
  return found;
}

int cluster::settle_leadership() {
  constexpr int preferred = 1;
  REQUIRE(eventually([&] {
    if (const int current = wait_for_leader(); current != preferred)
      node(current).connect().post("/api/v1/admin/groups/0/transfer",
                                   R"({"to":)" + std::to_string(preferred) +
                                     "}");
    return std::all_of(nodes_.begin(), nodes_.end(), [&](const auto& member) {
      auto health = member->connect().get("/health");
      return health.status == 200 &&
             health.json()["raft"]["groups"][0]["leader"].GetInt() == preferred;
    });
  }));
  return preferred;
}

void cluster::partition(int a, int b) {
  wires_.cut(a, b);
  wires_.cut(b, a);
}

void cluster::pause(int id) {
  paused_.insert(id);
  ::kill(node(id).pid(), SIGSTOP);
  // On a busy machine its threads keep running for a while after the signal.
  siginfo_t change{};
  REQUIRE(::waitid(P_PID, static_cast<id_t>(node(id).pid()), &change,
                   WSTOPPED | WEXITED | WNOWAIT) == 0);
}

void cluster::resume(int id) {
  ::kill(node(id).pid(), SIGCONT);
  paused_.erase(id);
}

} // namespace queen::test
