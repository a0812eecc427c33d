#include "actors/node/archive/wall_time_check.hpp"

#include "tests/support/simulated_disk.hpp"

#include <catch2/catch.hpp>

namespace wall_time_check_test {

using namespace queen;
using namespace queen::persistence;

namespace {

/// Gives the next of two groups a log file with its first entry.
void add_group(archive_catalog& catalog, int64_t stamp, int64_t commits_at) {
  archive_file contents;
  contents.level = writer_context::level;
  contents.cluster = catalog.cluster;
  contents.group = catalog.groups();
  contents.commits = {1, 1};
  contents.context =
    writer_context{{}, std::vector<archive_position>(2), commits_at};
  contents.entries.push_back(
    {{1, 1, stamp}, 0, std::make_shared<const std::string>("entry")});
  const archive_file_name name{1, 1, 1, 1};
  const auto directory =
    archive_log_directory(catalog.root, catalog.cluster, contents.group);
  REQUIRE(catalog.storage->make_directory(directory));
  REQUIRE(
    replace_file(*catalog.storage, directory, name.text(), encode(contents)));
  catalog.files.push_back({name});
}

} // namespace

TEST_CASE("a restore to a time needs the last commit of a silent leader") {
  constexpr int64_t target = 1'000'000;
  const bool was_silent = GENERATE(false, true);
  simulated_disk storage;
  archive_catalog catalog;
  catalog.storage = &storage;
  catalog.root = "/archive";
  catalog.cluster = "cluster";
  catalog.warn = [](const std::string& warning) { FAIL(warning); };
  add_group(catalog, target + 10, was_silent ? target - 1 : target);
  add_group(catalog, target - 10, target - 10);

  const auto checked = actors::check_wall_time(catalog, target);

  REQUIRE(static_cast<bool>(checked) == !was_silent);
  if (was_silent)
    CHECK_THAT(checked.reason().detail, Catch::Contains("leader was silent"));
}

} // namespace wall_time_check_test
