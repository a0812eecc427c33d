// Data that a released version stored, and clusters of it that are upgraded
// while they serve. The archives in tests/golden/v1/data were written by the
// release that their name begins with:
//
//   QUEEN_TEST_RECORD=<commit> build/release/tests/process/process_released
//   "[record]"
//
// writes those of another release, whose binary lies beside the repository, and
// QUEEN_TEST_ANSWERS_OF=<commit> asks the release itself instead of this build.

#include "tests/process/backups.hpp"
#include "tests/process/load.hpp"
#include "tests/process/steps.hpp"
#include "tests/support/cluster.hpp"
#include "tests/support/released.hpp"
#include "tests/support/script.hpp"
#include "tests/support/source_dir.hpp"

#include <catch2/catch.hpp>

#include <filesystem>
#include <fstream>

using namespace queen::test;
namespace fs = std::filesystem;

namespace {

const std::string data = "/tests/golden/v1/data/";

// With several raft groups each has a tenant, whose calls name it.
constexpr int tenants = 3;

std::string tenant(int number) {
  return "0a000000-0000-4000-8000-00000000000" + std::to_string(number);
}

broker::environment environment_of(const std::string& archive) {
  if (archive.find("groups") == std::string::npos)
    return {};
  std::string pinned;
  for (int i = 0; i < tenants; ++i)
    pinned += (i ? "," : "") + tenant(i) + "=" + std::to_string(i);
  return {{"QUEEN_TENANCY_HEADER", "true"},
          {"QUEEN_KV_TRUSTED_PROXY", "true"},
          {"QUEEN_RAFT_GROUPS", std::to_string(tenants)},
          {"QUEEN_TENANT_GROUPS", pinned}};
}

// Runs a script, all but one case perhaps, for each tenant that the archive
// has.
void ask(client& api, const std::string& script, const std::string& archive,
         std::map<int, kept_values>& kept, const std::string& left_out = {}) {
  bool several = !environment_of(archive).empty();
  for (int i = 0; i < (several ? tenants : 1); ++i)
    for (auto& c : read_script(source_dir() + data + script).cases) {
      if (c.name == left_out)
        continue;
      INFO(archive << ", " << script << ", case: " << c.name << ", tenant "
                   << i);
      for (auto x : c.exchanges) {
        if (several)
          x.headers += "x-queen-tenant: " + tenant(i) + "\r\n";
        check_exchange(api, x, kept[i]);
      }
    }
}

void write_values(const std::string& path,
                  const std::map<int, kept_values>& kept) {
  std::ofstream out{path};
  for (auto& [number, values] : kept)
    for (auto& [name, value] : values)
      out << number << ' ' << name << ' ' << value << '\n';
}

std::map<int, kept_values> read_values(const std::string& path) {
  std::map<int, kept_values> out;
  std::ifstream in{path};
  int number = 0;
  for (std::string name, value; in >> number >> name >> value;)
    out[number][name] = value;
  return out;
}

bool of_a_cluster(const std::string& archive) {
  return archive.find("cluster") != std::string::npos;
}

std::vector<fs::path> archives(bool clusters) {
  std::vector<fs::path> out;
  for (auto& entry : fs::directory_iterator{source_dir() + data})
    if (entry.path().extension() == ".zst" &&
        of_a_cluster(entry.path().string()) == clusters)
      out.push_back(entry.path());
  std::sort(out.begin(), out.end());
  REQUIRE_FALSE(out.empty());
  return out;
}

} // namespace

TEST_CASE("what a release stored is answered as the release answered it") {
  auto archive = GENERATE(from_range(archives(false)));
  auto name = archive.filename().string();
  broker node{environment_of(name), broker::later{}};
  unpack(archive.string(), node.directory());
  if (auto commit = std::getenv("QUEEN_TEST_ANSWERS_OF"))
    node.run(released_program(commit).value());
  auto kept = read_values(node.directory() + "/data/values");
  fs::remove(node.directory() + "/data/values");
  // Read from the log, and then from what the first start has written.
  node.start();
  node.kill();
  node.start();
  auto api = node.connect();
  ask(api, "answers.txt", name, kept);
}

TEST_CASE("a backup of what a release stored is answered the same way") {
  auto archive = GENERATE(from_range(archives(false)));
  auto name = archive.filename().string();
  broker node{environment_of(name), broker::later{}};
  unpack(archive.string(), node.directory());
  auto kept = read_values(node.directory() + "/data/values");
  node.start();
  const auto folder = node.directory() + "/backup";
  REQUIRE(back_up(node, folder).status == 200);
  node.kill();
  node.lose_data();
  REQUIRE(restore(node, folder).first == 0);
  node.start();
  auto api = node.connect();
  // Versions of keys go on after a gap.
  ask(api, "answers.txt", name, kept, "keys and their versions");
}

TEST_CASE("what a cluster of a release stored is answered by each node") {
  auto archive = GENERATE(from_range(archives(true)));
  auto name = archive.filename().string();
  std::map<int, kept_values> kept;
  // The machines have got new addresses, too.
  cluster nodes{3, {}, broker::built_program(), [&](int id, broker& node) {
                  unpack(archive.string(), node.directory());
                  kept = read_values(node.directory() + "/data/values");
                  fs::rename(node.directory() + "/data/" + std::to_string(id),
                             node.directory() + "/own");
                  fs::remove_all(node.directory() + "/data");
                  fs::rename(node.directory() + "/own",
                             node.directory() + "/data");
                }};
  auto api = nodes.node(GENERATE(1, 2, 3)).connect();
  ask(api, "answers.txt", name, kept);
}

TEST_CASE("[record] the archive of a cluster of a release", "[.][record]") {
  auto commit = std::getenv("QUEEN_TEST_RECORD");
  REQUIRE(commit != nullptr);
  auto program = released_program(commit);
  REQUIRE(program.has_value());
  auto name = std::string{commit} + "-cluster";
  cluster nodes{3, read_script(source_dir() + data + "fill.txt").environment,
                *program};
  auto api = nodes.node(nodes.wait_for_leader()).connect();
  std::map<int, kept_values> kept;
  ask(api, "fill.txt", name, kept);
  auto all = nodes.node(1).directory() + "/all/data";
  fs::create_directories(all);
  for (int id = 1; id <= 3; ++id)
    nodes.node(id).terminate();
  for (int id = 1; id <= 3; ++id)
    fs::rename(nodes.node(id).directory() + "/data",
               all + "/" + std::to_string(id));
  write_values(all + "/values", kept);
  pack(nodes.node(1).directory() + "/all", source_dir() + data + name);
}

TEST_CASE("[record] the archives of a release", "[.][record]") {
  auto commit = std::getenv("QUEEN_TEST_RECORD");
  REQUIRE(commit != nullptr);
  auto program = released_program(commit);
  REQUIRE(program.has_value());
  for (std::string kind : {"stopped", "killed", "groups"}) {
    auto name = std::string{commit} + "-" + kind;
    auto environment = environment_of(name);
    environment.merge(
      read_script(source_dir() + data + "fill.txt").environment);
    broker node{environment, broker::later{}};
    node.run(*program);
    node.start();
    auto api = node.connect();
    std::map<int, kept_values> kept;
    ask(api, "fill.txt", name, kept);
    if (kind == "killed")
      node.kill();
    else
      node.terminate();
    write_values(node.directory() + "/data/values", kept);
    pack(node.directory(), source_dir() + data + name);
  }
}

TEST_CASE("a cluster of a release is upgraded node by node while it serves") {
  auto program = released_program("3afc830");
  if (!program)
    return;
  cluster nodes{3, {}, *program};
  ledger book;
  {
    load clients{nodes, book, 60};
    auto restart = [&](int id, const std::string& with) {
      wait_for_answers(book, 200);
      auto& node = nodes.node(id);
      CHECK(node.terminate() == 0);
      node.run(with);
      node.start();
    };
    auto first = nodes.wait_for_leader();
    restart(first % 3 + 1, broker::built_program());
    restart(first, broker::built_program());
    // Nothing new was asked for, so there is a way back.
    restart(first, *program);
    restart((first + 1) % 3 + 1, broker::built_program());
    restart(first, broker::built_program());
    wait_for_answers(book, 200);
    clients.stop();
    WARN("slowest call over the upgrade: " << clients.slowest() << " ms");
    if (sanitizer_memory == 1) // a sanitizer makes any call slow
      CHECK(clients.slowest() < 2000);
  }
  CHECK(book.unknown() == 0);
  check_everywhere(nodes, book);
}
