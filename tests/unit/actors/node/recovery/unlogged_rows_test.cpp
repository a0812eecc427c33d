// A boot cuts the corrupt end of a store's MANIFEST, and replays the log. A
// restore and a forced recovery write rows that no log has.

#include "actors/domain/due_gap.hpp"
#include "actors/domain/meta_rows.hpp"
#include "actors/node/backup/restore_identity.hpp"
#include "actors/node/recovery/forced_recovery.hpp"
#include "tests/support/domain_samples.hpp"
#include "tests/support/file_contents.hpp"
#include "tests/unit/actors/replication/raft/single_voter.hpp"
#include "tests/unit/persistence/store/store_harness.hpp"

#include <fstream>

namespace unlogged_rows_test {

using namespace store_test;
using namespace queen::actors;
using queen::test::file_contents;
namespace fs = std::filesystem;

namespace {

/// Each writer returns the key of the row that protects the lock tokens.
std::string recover(store& rows) {
  simulated_disk disk;
  REQUIRE(disk.make_directory("/data"));
  directory_format format{disk, "/data"};
  REQUIRE(format.create(1));
  test::fixed_environment env;
  node_parts parts;
  parts.env = &env;
  applier_state state{rows};
  std::vector<raft::restored> groups(1);
  groups[0].entries.push_back({2, 1, raft::entry_kind::noop, nullptr});
  REQUIRE(force_recovery({{1, {}}}, parts, format, {{rows, state}}, groups));
  return domain::due_gaps(rows).at(0).key();
}

std::string restore(store& rows) {
  REQUIRE(reset_for_restore(rows, 0, {domain::samples::id(7), 1'000'000}));
  return domain::key::meta(versions_from_row);
}

/// The ways in which a disk can damage a file from `position` on.
std::vector<std::string> damaged(const std::string& intact, size_t position) {
  const auto start = intact.substr(0, position);
  auto flipped = intact;
  flipped[position] ^= 1;
  return {flipped, start, start + std::string(intact.size() - position, '\0'),
          start + std::string(intact.size() - position, 'x')};
}

} // namespace

TEST_CASE("a cut MANIFEST never loses a row that no log has") {
  const auto write = GENERATE(&recover, &restore);
  rocks_world world;
  std::string key;
  {
    write_behind rows{world.open("intact"), 1 << 20, 0};
    put(rows, "~earlier", "1");
    REQUIRE(rows.flush());
    key = write(rows);
    put(rows, "~later", "2");
    REQUIRE(rows.flush());
  }
  const fs::path original = world.directory("intact");
  auto name = file_contents(original / "CURRENT");
  name.pop_back();
  const auto manifest = file_contents(original / name);
  const auto shared = make_shared_resources(1 << 20, 1 << 20);
  size_t cuts = 0;
  for (size_t position = 1; position < manifest.size(); position += 53) {
    for (const auto& content : damaged(manifest, position)) {
      CAPTURE(position, content.size(), manifest.size());
      const scratch copy;
      fs::copy(original, copy / "store");
      std::ofstream{copy / ("store/" + name), std::ios::binary} << content;
      const auto opened =
        open_rocks_store(copy / "store", shared, store_recovery::from_log);
      if (!opened) {
        CHECK(opened.reason().code == errc::damaged);
        continue;
      }
      REQUIRE((*opened)->confirm_recovery(true));
      CHECK((*opened)->get(key));
      cuts += get(**opened, "~later") == "(none)" ? 1U : 0U;
    }
  }
  CHECK(cuts > 0);
}

} // namespace unlogged_rows_test
