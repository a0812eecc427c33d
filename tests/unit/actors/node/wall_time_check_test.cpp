#include "actors/node/archive/wall_time_check.hpp"

#include "raft/types.hpp"
#include "tests/support/simulated_disk.hpp"

#include <catch2/catch.hpp>

namespace wall_time_check_test {

using namespace queen;
using namespace queen::persistence;

namespace {

constexpr int64_t target = 1'000'000;

archive_catalog catalog_on(simulated_disk& storage) {
  archive_catalog catalog;
  catalog.storage = &storage;
  catalog.root = "/archive";
  catalog.cluster = "cluster";
  catalog.warn = [](const std::string& warning) { FAIL(warning); };
  return catalog;
}

/// A log file with the first entry of one of two groups.
archive_file first_file(int64_t stamp, int64_t commits_at) {
  archive_file contents;
  contents.level = writer_context::level;
  contents.commits = {1, 1};
  contents.context =
    writer_context{{}, std::vector<archive_position>(2), commits_at};
  contents.entries.push_back({{1, 1, stamp},
                              static_cast<uint8_t>(raft::entry_kind::command),
                              std::make_shared<const std::string>("entry")});
  return contents;
}

void add_group(archive_catalog& catalog, archive_file contents) {
  contents.cluster = catalog.cluster;
  contents.group = catalog.groups();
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
  const bool was_silent = GENERATE(false, true);
  simulated_disk storage;
  auto catalog = catalog_on(storage);
  add_group(catalog, first_file(target + 10, was_silent ? target - 1 : target));
  add_group(catalog, first_file(target - 10, target - 10));

  const auto checked = actors::check_wall_time(catalog, target);

  REQUIRE(static_cast<bool>(checked) == !was_silent);
  if (was_silent)
    CHECK_THAT(checked.reason().detail, Catch::Contains("leader was silent"));
}

TEST_CASE("a write that repeats a stamp can make a time ambiguous") {
  const auto kind = GENERATE(raft::entry_kind::command, raft::entry_kind::noop);
  simulated_disk storage;
  auto catalog = catalog_on(storage);
  // After a step back and a restart, the clock resumes at the last stamp.
  auto resumed = first_file(target + 10, target);
  resumed.previous.stamp = target + 10;
  resumed.entries[0].kind = static_cast<uint8_t>(kind);
  resumed.context =
    writer_context{{0, target}, std::vector<archive_position>(2), target};
  add_group(catalog, resumed);
  add_group(catalog, first_file(target + 10, target));

  const auto checked = actors::check_wall_time(catalog, target);

  REQUIRE(static_cast<bool>(checked) == (kind == raft::entry_kind::noop));
  if (!checked)
    CHECK_THAT(checked.reason().detail, Catch::Contains("is ambiguous"));
}

TEST_CASE("a base's recorded write counts even if its own clock was behind") {
  const bool has_later_write = GENERATE(false, true);
  simulated_disk storage;
  auto catalog = catalog_on(storage);
  auto after_base = first_file(target + 10, target);
  after_base.previous.stamp = target - 10;
  add_group(catalog, after_base);
  add_group(catalog, first_file(target + 10, target));
  auto& manifest = catalog.bases.emplace_back().manifest;
  manifest.created_at = domain::to_iso(target);
  manifest.groups.resize(2);
  manifest.groups[0].stamp = target - 10;
  manifest.groups[0].lagged_write_at = has_later_write ? 2 * target : target;

  const auto checked = actors::check_wall_time(catalog, target);

  REQUIRE(static_cast<bool>(checked) == !has_later_write);
  if (!checked)
    CHECK_THAT(checked.reason().detail, Catch::Contains("has a write from"));
}

TEST_CASE("a base does not vouch for a later write that repeats its stamp") {
  const bool has_later_write = GENERATE(false, true);
  const bool is_stamp_logged = GENERATE(false, true);
  const bool is_older_in_time = GENERATE(false, true);
  const bool is_newer_listed_first = GENERATE(false, true);
  CAPTURE(has_later_write, is_stamp_logged, is_older_in_time,
          is_newer_listed_first);
  simulated_disk storage;
  auto catalog = catalog_on(storage);
  bool has_warned = false;
  catalog.warn = [&](const std::string&) { has_warned = true; };
  if (is_stamp_logged)
    add_group(catalog, first_file(target - 10, target - 10));
  else
    catalog.files.emplace_back();
  add_group(catalog, first_file(target + 10, target));
  // Only the newer base has entry 2, which is a write or one of Raft's own.
  archive_base older{"older", {}, true};
  older.manifest.created_at =
    domain::to_iso(is_older_in_time ? target : 3 * target);
  older.manifest.groups = {{1, {}, 1, target - 10}, {}};
  archive_base newer{"newer", {}, true};
  newer.manifest.created_at = domain::to_iso(3 * target);
  newer.manifest.groups = {
    {2, {}, 2, target - 10, has_later_write ? 2 * target : 0}, {}};
  catalog.bases = {older, newer};
  if (is_newer_listed_first)
    std::swap(catalog.bases[0], catalog.bases[1]);

  const auto checked = actors::check_wall_time(catalog, target);

  REQUIRE(static_cast<bool>(checked) == !has_later_write);
  if (checked)
    CHECK(has_warned == (!is_stamp_logged && !is_older_in_time));
  else
    CHECK_THAT(checked.reason().detail,
               Catch::Contains("the base newer, which has a write from") &&
                 Catch::Contains("in the future"));
}

} // namespace wall_time_check_test
