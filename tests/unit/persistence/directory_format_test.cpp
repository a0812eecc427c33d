#include "persistence/directory_format.hpp"
#include "tests/support/simulated_disk.hpp"

#include <catch2/catch.hpp>

namespace directory_format_test {

using namespace queen;
using namespace queen::persistence;

namespace {

struct directory {
  simulated_disk disk;
  directory_format format{disk, "data"};

  directory() { REQUIRE(disk.make_directory("data")); }
  std::string text() { return read_file(disk, "data", "FORMAT")->value_or(""); }
  void write(std::string_view text) {
    REQUIRE(replace_file(disk, "data", "FORMAT", text));
  }
};

} // namespace

TEST_CASE("a level 1 directory has the FORMAT file of the first release") {
  directory data;
  CHECK_FALSE(*data.format.load());
  REQUIRE(data.format.create(3));
  CHECK(data.text() == "queen 1\ngroups 3\n");
  directory_format reopened{data.disk, "data"};
  CHECK(*reopened.load());
  CHECK(reopened.groups() == 3);
  CHECK(reopened.level() == 1);
}

TEST_CASE("a raised level is durable and is never lowered") {
  directory data;
  REQUIRE(data.format.create(1));
  REQUIRE(data.format.allow(1));
  CHECK(data.text() == "queen 1\ngroups 1\n");
  REQUIRE(data.format.allow(2));
  CHECK(data.text() == "queen 2\ngroups 1\nreader 0.2.0\n");
  REQUIRE(data.format.allow(1));
  CHECK(data.format.level() == 2);
  data.disk.crash(1);
  directory_format reopened{data.disk, "data"};
  CHECK(*reopened.load());
  CHECK(reopened.level() == 2);
}

TEST_CASE("a directory keeps its first cluster id") {
  directory data;
  REQUIRE(data.format.create(1));
  REQUIRE(data.format.allow(2));
  REQUIRE(data.format.name_cluster("a-b"));
  REQUIRE(data.format.name_cluster("c-d")); // ignored
  directory_format reopened{data.disk, "data"};
  CHECK(*reopened.load());
  CHECK(reopened.cluster() == "a-b");
  CHECK(reopened.level() == 2);
  auto text = data.text();
  text[text.find("a-b")] = 'c';
  data.write(text);
  CHECK(reopened.load().reason().code == errc::damaged);
}

TEST_CASE("a directory of a newer level names the version that reads it") {
  directory data;
  data.write("queen 99\ngroups 1\nreader 3.1.0\nmore\n");
  auto loaded = data.format.load();
  REQUIRE_FALSE(loaded);
  CHECK(loaded.reason().code == errc::format_newer);
  CHECK(
    loaded.reason().detail ==
    "data/FORMAT: the directory has format level 99, and this version reads "
    "up to " +
      std::to_string(newest_level) +
      ". Start queend 3.1.0 or a later version; nothing was changed");
  CHECK(data.text() == "queen 99\ngroups 1\nreader 3.1.0\nmore\n");
}

TEST_CASE("a malformed FORMAT file is reported as corrupt") {
  directory data;
  for (auto text : {"", "hello", "queen x", "queen 1\n", "queen 1\ngroups x"}) {
    data.write(text);
    CHECK(data.format.load().reason().code == errc::damaged);
  }
}

TEST_CASE("a flipped bit in any digit of FORMAT is reported as corrupt") {
  for (auto level = first_level; level <= newest_level; ++level) {
    directory data;
    REQUIRE(data.disk.make_directory("data/group-0"));
    REQUIRE(data.disk.make_directory("data/group-1.3"));
    REQUIRE(data.format.create(2));
    REQUIRE(data.format.allow(level));
    REQUIRE(data.format.name_cluster("12-34"));
    const auto intact = data.text();
    for (size_t bit = 0; bit < intact.size() * 8; ++bit) {
      auto text = intact;
      auto& digit = text[bit / 8];
      if (digit < '0' || digit > '9')
        continue;
      digit = static_cast<char>(digit ^ (1 << bit % 8));
      INFO(text);
      data.write(text);
      directory_format reopened{data.disk, "data"};
      const auto loaded = reopened.load();
      const auto checked = loaded ? reopened.check_groups(2) : loaded.reason();
      REQUIRE_FALSE(checked);
      REQUIRE(checked.reason().code == errc::damaged);
    }
  }
}

TEST_CASE("another number of groups in the settings is not corruption") {
  directory data;
  REQUIRE(data.disk.make_directory("data/group-0"));
  REQUIRE(data.disk.make_directory("data/group-1"));
  REQUIRE(data.format.create(2));
  CHECK(data.format.check_groups(2));
  for (const uint32_t configured : {1U, 3U})
    CHECK(data.format.check_groups(configured).reason().code ==
          errc::bad_setting);
}

TEST_CASE("a newer level is never reported as corrupt") {
  directory data;
  for (const auto* text : {"queen 12\ngroups 1\nreader 0.13.0\n",
                           "queen 12\ngroups 1\nreader 0.12.1\n",
                           "queen 12\nreader 1.0.0\n", "queen 13\n"}) {
    data.write(text);
    CHECK(data.format.load().reason().code == errc::format_newer);
  }
}

} // namespace directory_format_test
