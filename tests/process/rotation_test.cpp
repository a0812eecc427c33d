// Rotation of secrets, by the steps of docs/rotation.md.

#include "tests/support/cluster.hpp"
#include "tests/support/production.hpp"
#include "tests/support/tokens.hpp"

#include <catch2/catch.hpp>

#include <fstream>
#include <thread>

namespace rotation_test {

using namespace queen::test;

namespace {

struct secrets {
  std::string jwt, raft, key;
};
const secrets old_secrets{"old, with a comma", "the old Raft token",
                          std::string(64, 'a')};
const secrets new_secrets{"the new secret", "the new Raft token",
                          std::string(64, 'b')};

std::string authorization(const secrets& with) {
  return "Authorization: Bearer " +
         signer{with.jwt}.sign(R"({"role":"admin"})") + "\r\n";
}

/// Gives the node its secrets as files, for its next start.
void configure(broker& node, const secrets& own, const secrets& accepted) {
  auto settings = node.settings();
  add_tls(settings);
  settings["JWT_ENABLED"] = "true";
  auto set = [&](const std::string& name, const std::string& value) {
    const auto path = node.directory() + "/" + name;
    std::ofstream{path} << value << '\n';
    settings.erase(name);
    settings[name + "_FILE"] = path;
  };
  set("JWT_SECRET", own.jwt);
  set("JWT_SECRET_ACCEPTED", accepted.jwt);
  set("QUEEN_RAFT_TOKEN", own.raft);
  set("QUEEN_RAFT_TOKEN_ACCEPTED", accepted.raft);
  set("QUEEN_ENCRYPTION_KEY", own.key);
  set("QUEEN_ENCRYPTION_KEY_ACCEPTED", accepted.key);
  node.change(std::move(settings));
}

void restart(broker& node, const secrets& own, const secrets& accepted) {
  REQUIRE(node.terminate() == 0);
  configure(node, own, accepted);
  node.start();
}

api_response call(const broker& node, const secrets& with, const char* method,
                  const std::string& path, const std::string& body = {}) {
  return node.connect().call_with_retry(method, "/api/v1/" + path, body,
                                        authorization(with));
}

void create_encrypted(const broker& node, const secrets& with,
                      const std::string& queue) {
  REQUIRE(
    call(node, with, "POST", "configure",
         R"({"queue":")" + queue + R"(","options":{"encryptionEnabled":true}})")
      .status == 200);
}

std::string push_body(const std::string& queue, const std::string& partition,
                      const std::string& text) {
  return R"({"items":[{"queue":")" + queue + R"(","partition":")" + partition +
         R"(","payload":")" + text + R"("}]})";
}

std::string fetch_body(const std::string& queue, const std::string& partition) {
  return R"({"entries":[{"queue":")" + queue + R"(","partition":")" +
         partition + R"(","offset":0}]})";
}

bool can_read(const broker& node, const secrets& with, const std::string& queue,
              const std::string& text) {
  return call(node, with, "POST", "fetch", fetch_body(queue, "p"))
           .body.find(text) != std::string::npos;
}

/// A counter of the key with this role, from a scan of the node.
int scanned(const broker& node, const secrets& with, const char* role,
            const char* counter) {
  const auto scan = call(node, with, "POST", "admin/encryption/scan").json();
  for (const auto& key : scan["keys"].GetArray())
    if (key["role"] == role)
      return key[counter].IsBool() ? key[counter].GetBool()
                                   : key[counter].GetInt();
  return -1;
}

/// Pushes through one node and reads back through another, without retries.
/// Like a load balancer, it avoids a node that is being restarted.
class traffic {
public:
  explicit traffic(cluster& nodes)
    : nodes_(nodes), thread_([this] { run(); }) {}
  ~traffic() { stop(); }
  traffic(const traffic&) = delete;
  traffic& operator=(const traffic&) = delete;

  /// Returns the first failure, or an empty string.
  std::string stop() {
    stopped_ = true;
    if (thread_.joinable())
      thread_.join();
    return failure_;
  }
  void avoid(int id) {
    avoided_ = id;
    wait_for_rounds();
  }
  void use_new_token() { new_token_ = true; }
  void use_new_queue() {
    new_queue_ = true;
    wait_for_rounds();
  }

private:
  void wait_for_rounds() {
    const auto target = rounds_ + 4;
    REQUIRE(eventually([&] { return rounds_ >= target; }));
  }
  client connect(int turn) {
    const int id = turn % 3 + 1;
    return nodes_.node(id == avoided_ ? id % 3 + 1 : id).connect();
  }
  void run() {
    for (; !stopped_; ++rounds_) {
      const auto header = authorization(new_token_ ? new_secrets : old_secrets);
      const std::string queue = new_queue_ ? "after" : "before";
      const auto name = "message-" + std::to_string(rounds_);
      const auto pushed = connect(rounds_).call(
        "POST", "/api/v1/push", push_body(queue, name, name + "!"), header);
      const auto fetched =
        connect(rounds_ + 1)
          .call("POST", "/api/v1/fetch", fetch_body(queue, name), header);
      if (failure_.empty() &&
          (pushed.status != 201 ||
           fetched.body.find(name + "!") == std::string::npos))
        failure_.append(name)
          .append(": ")
          .append(pushed.body)
          .append(" ")
          .append(fetched.body);
    }
  }

  cluster& nodes_;
  std::atomic<bool> stopped_{false}, new_token_{false}, new_queue_{false};
  std::atomic<int> avoided_{0}, rounds_{0};
  std::string failure_;
  std::thread thread_;
};

cluster start_cluster() {
  return cluster{3, {}, broker::built_program(), [](int, broker& node) {
                   configure(node, old_secrets, {});
                 }};
}

} // namespace

TEST_CASE("three nodes rotate all secrets under load with no failed request") {
  auto nodes = start_cluster();
  for (const auto* queue : {"before", "after"})
    create_encrypted(nodes.node(1), old_secrets, queue);
  REQUIRE(call(nodes.node(1), old_secrets, "POST", "push",
               push_body("before", "p", "oldest"))
            .status == 201);
  traffic clients{nodes};
  auto roll = [&](const secrets& own, const secrets& accepted) {
    for (int id = 1; id <= 3; ++id) {
      clients.avoid(id);
      restart(nodes.node(id), own, accepted);
      clients.avoid(0);
    }
  };
  roll(old_secrets, new_secrets);
  clients.use_new_token();
  roll(new_secrets, old_secrets);

  for (int id = 1; id <= 3; ++id) {
    auto& node = nodes.node(id);
    CHECK(eventually(
      [&] { return scanned(node, new_secrets, "own", "activeGroups") == 1; }));
    CHECK(scanned(node, new_secrets, "accepted", "inUse") == 1);
    CHECK(can_read(node, new_secrets, "before", "oldest"));
  }
  clients.use_new_queue();
  REQUIRE(call(nodes.node(1), new_secrets, "DELETE", "resources/queues/before")
            .status == 200);
  for (int id = 1; id <= 3; ++id)
    CHECK(eventually([&] {
      return scanned(nodes.node(id), new_secrets, "accepted", "inUse") == 0;
    }));
  roll(new_secrets, {});
  CHECK(clients.stop() == "");
  CHECK(call(nodes.node(1), old_secrets, "GET", "resources/queues").status ==
        401);

  // An empty node replays a log that still contains the old key's proof.
  REQUIRE(call(nodes.node(1), new_secrets, "POST", "push",
               push_body("after", "p", "newest"))
            .status == 201);
  nodes.node(3).kill();
  nodes.node(3).lose_data();
  nodes.node(3).start();
  CHECK(can_read(nodes.node(3), new_secrets, "after", "newest"));
}

TEST_CASE(
  "a leader keeps the old key while a member does not accept the new one") {
  auto nodes = start_cluster();
  create_encrypted(nodes.node(1), old_secrets, "q");
  auto& early = nodes.node(1); // the preferred leader
  auto own = old_secrets;
  own.key = new_secrets.key;
  restart(early, own, old_secrets);
  REQUIRE(eventually([&] { return nodes.leader() == 1; }));
  REQUIRE(
    call(early, own, "POST", "push", push_body("q", "p", "readable")).status ==
    201);
  CHECK(can_read(nodes.node(2), own, "q", "readable"));
  CHECK(scanned(early, own, "own", "inUse") == 0);

  // A member that lacks the active key stops once it has caught up.
  nodes.node(3).kill();
  nodes.node(3).lose_data();
  configure(nodes.node(3), own, {});
  nodes.node(3).launch();
  CHECK(eventually([&] {
    std::ifstream output{nodes.node(3).directory() + "/output"};
    const std::string text{std::istreambuf_iterator<char>{output}, {}};
    return text.find("QUEEN_ENCRYPTION_KEY is not the key") != text.npos;
  }));
}

} // namespace rotation_test
