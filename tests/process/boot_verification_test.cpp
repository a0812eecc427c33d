// A large store is verified after the boot, and a corrupt FORMAT file is
// repaired like any other corruption.

#include "tests/support/broker.hpp"
#include "tests/support/cluster.hpp"

#include <catch2/catch.hpp>

#include <filesystem>
#include <fstream>
#include <random>

#include <sys/wait.h>

namespace boot_verification_test {

using namespace queen::test;
namespace fs = std::filesystem;

namespace {

void flip_bit(const fs::path& path, std::streamoff position) {
  std::fstream file{path, std::ios::in | std::ios::out | std::ios::binary};
  const auto byte = file.seekg(position).get();
  REQUIRE(file.seekp(position).put(static_cast<char>(byte ^ 2)));
}

std::string push_of(const std::string& payload) {
  return R"({"items":[{"queue":"q","payload":")" + payload + R"("}]})";
}

} // namespace

TEST_CASE("a large store is verified in the background, not by the boot") {
  broker node;
  std::minstd_rand random{1};
  std::string payload(1 << 20, ' ');
  for (auto& letter : payload)
    letter = static_cast<char>('a' + random() % 26);
  const auto body = push_of(payload);
  auto api = node.connect();
  for (int i = 0; i < 40; ++i)
    REQUIRE(api.post("/api/v1/push", body).status == 201);
  api.close();
  REQUIRE(node.terminate() == 0);
  for (const auto& file :
       fs::directory_iterator{node.directory() + "/data/group-0"})
    if (file.path().extension() == ".blob" && file.file_size() > 10000000)
      flip_bit(file.path(), 5000000); // in a message that nothing else reads
  // The node may or may not become healthy before it finds the corruption.
  node.change({{"LOG_LEVEL", "info"}, {"QUEEN_AUTO_REPAIR", "false"}});
  node.launch();
  REQUIRE(eventually([&] {
    siginfo_t info{};
    ::waitid(P_PID, static_cast<id_t>(node.pid()), &info,
             WEXITED | WNOHANG | WNOWAIT);
    return info.si_pid != 0;
  }));
  CHECK(node.terminate() == 1);
  std::ifstream file{node.directory() + "/output"};
  const std::string output{std::istreambuf_iterator<char>{file}, {}};
  CHECK_THAT(output,
             Catch::Contains("verifying the store files in the background"));
  CHECK_THAT(output, Catch::Contains(".blob: the file does not match"));
}

TEST_CASE("a member with a flipped digit in FORMAT repairs itself") {
  cluster nodes{3};
  REQUIRE(nodes.node(1)
            .connect()
            .call_with_retry("POST", "/api/v1/push", push_of("kept"))
            .status == 201);
  auto& member = nodes.node(3);
  const auto data = member.directory() + "/data";
  REQUIRE(member.terminate() == 0);
  // The level and the number of groups, in "queen 11\ngroups 1\n".
  flip_bit(data + "/FORMAT", GENERATE(6, 7, 16));
  member.launch();
  REQUIRE(eventually([&] {
    return fs::exists(data + "/corrupt-1/FORMAT") &&
           !fs::exists(data + "/REPAIR");
  }));
  member.wait_until_healthy();
  const auto response = member.connect().call_with_retry(
    "POST", "/api/v1/fetch", R"({"entries":[{"queue":"q","offset":0}]})");
  CHECK_THAT(response.body, Catch::Contains("kept"));
}

} // namespace boot_verification_test
