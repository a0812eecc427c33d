#include "tests/process/corruption.hpp"

#include "tests/process/backups.hpp"

#include <catch2/catch.hpp>

#include <filesystem>
#include <fstream>
#include <random>

#include <sys/wait.h>

namespace queen::test {

namespace {

constexpr int paid_message_count = 20;

/// Large and incompressible, so that it is stored in a blob file.
std::string paid_value(int number) {
  std::mt19937 random{static_cast<unsigned>(number)};
  std::string text(3000, ' ');
  for (auto& letter : text)
    letter = static_cast<char>('a' + random() % 26);
  return text;
}

} // namespace

void write_messages(broker& node, int first) {
  auto api = node.connect();
  for (int number = first; number < first + paid_message_count; ++number)
    REQUIRE(
      api
        .call_with_retry("POST", "/api/v1/push",
                         R"({"items":[{"queue":"paid","transactionId":"t)" +
                           std::to_string(number) + R"(","payload":")" +
                           paid_value(number) + R"("}]})")
        .status == 201);
}

void check_messages(broker& node, int first) {
  const auto response =
    node.connect().call_with_retry("POST", "/api/v1/fetch", fetch_all);
  REQUIRE(response.status == 200);
  for (int number = first; number < first + paid_message_count; ++number)
    REQUIRE(response.body.find(paid_value(number)) != std::string::npos);
}

void corrupt(const broker& node, const std::string& extension) {
  int files = 0;
  for (const auto& entry : std::filesystem::recursive_directory_iterator{
         node.directory() + "/data"}) {
    if (entry.path().extension() != extension ||
        entry.path().parent_path().filename() == "history")
      continue;
    ++files;
    std::fstream file{entry.path(),
                      std::ios::in | std::ios::out | std::ios::binary};
    const auto end = std::min<uintmax_t>(entry.file_size(), 100000);
    for (std::streamoff position = 100;
         position < static_cast<std::streamoff>(end); position += 2000) {
      const auto byte = file.seekg(position).get();
      file.seekp(position).put(static_cast<char>(byte ^ 1));
    }
  }
  REQUIRE(files > 0);
}

std::string forget_log(broker& node) {
  auto directory = node.directory() + "/backup";
  REQUIRE(back_up(node, directory).status == 200);
  node.kill();
  node.lose_data();
  REQUIRE(restore(node, directory).first == 0);
  return directory;
}

std::string forget_logs(cluster& nodes) {
  auto directory = forget_log(nodes.node(1));
  for (int id = 2; id <= nodes.size(); ++id) {
    nodes.node(id).kill();
    nodes.node(id).lose_data();
  }
  for (int id = 1; id <= nodes.size(); ++id)
    nodes.node(id).launch();
  for (int id = 1; id <= nodes.size(); ++id)
    nodes.node(id).wait_until_healthy();
  return directory;
}

void restart_all(cluster& nodes) {
  for (int id = 1; id <= nodes.size(); ++id) {
    REQUIRE(nodes.node(id).terminate() == 0);
    nodes.node(id).start();
  }
}

void wait_until_repaired(broker& node) {
  const auto data = node.directory() + "/data";
  REQUIRE(eventually([&] {
    return std::filesystem::exists(data + "/corrupt-1") &&
           !std::filesystem::exists(data + "/REPAIR");
  }));
  node.wait_until_healthy();
}

bool has_exited(const broker& node) {
  siginfo_t info{};
  ::waitid(P_PID, static_cast<id_t>(node.pid()), &info,
           WEXITED | WNOHANG | WNOWAIT);
  return info.si_pid != 0;
}

std::string wait_for_log_line(const broker& node, const std::string& text) {
  std::string line;
  REQUIRE(eventually([&] {
    std::ifstream output{node.directory() + "/output"};
    while (std::getline(output, line))
      if (line.find(text) != std::string::npos)
        return true;
    return false;
  }));
  return line;
}

} // namespace queen::test
