// Flips one bit in one file of one member at a time, under load. Each kind of
// file gets its turn, on a running, a stopped and a killed member.
// QUEEN_TEST_FLIPS sets the number of flips, and QUEEN_TEST_FLIP_SEED the seed.

#include "tests/process/histories.hpp"
#include "tests/process/load.hpp"
#include "tests/support/file_contents.hpp"

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include <filesystem>
#include <fstream>
#include <iostream>
#include <random>

namespace bit_flip_test {

using namespace queen::test;
namespace fs = std::filesystem;

namespace {

enum class member_state : uint8_t { running, stopped, killed };
constexpr std::array state_names{"running", "stopped", "killed"};

fs::path data_of(const broker& node) {
  return fs::path{node.directory()} / "data";
}

/// Files that are not empty, by their relative path without digits and dots.
std::map<std::string, std::vector<fs::path>> files_by_kind(const broker& node) {
  std::map<std::string, std::vector<fs::path>> kinds;
  std::error_code vanished; // a running node deletes files
  for (fs::recursive_directory_iterator entry{data_of(node), vanished}, end;
       entry != end; entry.increment(vanished)) {
    const auto size = entry->file_size(vanished);
    if (vanished || size == 0)
      continue;
    auto kind = entry->path().lexically_relative(data_of(node)).string();
    std::erase_if(kind, [](char c) { return std::isdigit(c) || c == '.'; });
    kinds[kind].push_back(entry->path());
  }
  return kinds;
}

class bit_flipper {
public:
  explicit bit_flipper(uint64_t seed) : random_(seed) {}

  /// Corrupts a kind of file that has had the fewest turns in this state.
  /// Returns a description, or nothing if the file has vanished meanwhile.
  std::optional<std::string> flip(const broker& node, member_state state) {
    const auto kinds = files_by_kind(node);
    std::vector<std::string> names;
    for (const auto& [name, files] : kinds)
      names.push_back(name);
    std::shuffle(names.begin(), names.end(), random_);
    auto& turns = turns_[state];
    const auto kind = std::ranges::min(
      names, {}, [&](const std::string& name) { return turns[name]; });
    const auto& path = kinds.at(kind).at(random_() % kinds.at(kind).size());
    std::fstream file{path, std::ios::in | std::ios::out | std::ios::binary};
    const auto bytes = file_contents(path);
    if (bytes.empty())
      return std::nullopt;
    // Log segments are preallocated, and a flip in their zeros tests little.
    const auto last_used = std::min(last_nonzero_byte(bytes), bytes.size() - 1);
    const auto position = random_() % (last_used + 1);
    const auto bit = random_() % 8;
    file.seekp(static_cast<std::streamoff>(position))
      .put(static_cast<char>(bytes[position] ^ (1 << bit)));
    REQUIRE(file.flush());
    ++turns[kind];
    return fmt::format("bit {} of byte {} of {}", bit, position,
                       path.lexically_relative(data_of(node)).string());
  }

private:
  std::mt19937_64 random_;
  std::map<member_state, std::map<std::string, int>> turns_;
};

/// Waits until all members are healthy and none is being repaired.
void wait_for_recovery(cluster& nodes, int member, const ledger& writes) {
  nodes.node(member).wait_until_healthy();
  wait_for_acknowledgements(writes, 100);
  REQUIRE(eventually(
    [&] { return !fs::exists(data_of(nodes.node(member)) / "REPAIR"); }));
  for (int id = 1; id <= nodes.size(); ++id)
    nodes.node(id).wait_until_healthy();
}

/// Returns whether a repair had set data aside. A node keeps only three copies.
bool remove_corrupt_copies(const broker& node) {
  uintmax_t removed = 0;
  for (const auto* folder : {"corrupt-1", "corrupt-2", "corrupt-3"})
    removed += fs::remove_all(data_of(node) / folder);
  return removed > 0;
}

/// Large and incompressible, so that the store has blob files.
void write_large_value(broker& node, std::mt19937_64& random) {
  std::string value(3000, ' ');
  for (auto& character : value)
    character = static_cast<char>('a' + random() % 26);
  REQUIRE(node.connect()
            .call_with_retry("POST", "/api/v1/push",
                             R"({"items":[{"queue":"large","payload":")" +
                               value + R"("}]})")
            .status == 201);
}

} // namespace

TEST_CASE("a flipped bit in any file of one member changes no result, and the "
          "cluster recovers by itself") {
  const auto seed = scale("FLIP_SEED", 1);
  std::mt19937_64 random{seed};
  bit_flipper flipper{seed};
  cluster nodes{3, {{"QUEEN_STORE_SCRUB_S", "1"}}};
  for (int id = 1; id <= nodes.size(); ++id) {
    write_large_value(nodes.node(id), random);
    REQUIRE(nodes.node(id).terminate() == 0); // flushes the store to files
    nodes.node(id).start();
  }
  ledger writes;
  histories other_clients{nodes};
  {
    load clients{nodes, writes};
    for (uint64_t round = 0; round < scale("FLIPS", 3); ++round) {
      const auto state = static_cast<member_state>(round % state_names.size());
      const int id = static_cast<int>(random() % 3) + 1;
      auto& member = nodes.node(id);
      write_large_value(member, random);
      wait_for_acknowledgements(writes, 50);
      if (state == member_state::stopped)
        REQUIRE(member.terminate() == 0);
      else if (state == member_state::killed)
        member.kill();
      std::optional<std::string> flipped;
      REQUIRE(eventually([&] {
        flipped = flipper.flip(member, state);
        return flipped.has_value();
      }));
      const auto fault =
        fmt::format("node {}, {}: {}", id, state_names.at(round % 3), *flipped);
      INFO(fault);
      if (state == member_state::running) {
        wait_for_recovery(nodes, id, writes);
        member.kill(); // some files are read only at boot
      }
      member.launch();
      wait_for_recovery(nodes, id, writes);
      std::cout << fault
                << (remove_corrupt_copies(member) ? ", repaired\n" : "\n");
    }
  }
  check_everywhere(nodes, writes);
  for (const auto& complaint : other_clients.check())
    FAIL_CHECK(complaint);
}

} // namespace bit_flip_test
