#include "persistence/repair.hpp"

#include "persistence/disk/posix_disk.hpp"
#include "persistence/disk/scratch_file.hpp"

#include <catch2/catch.hpp>

#include <filesystem>
#include <fstream>
#include <map>

namespace repair_test {

using namespace queen;
using namespace queen::persistence;
namespace fs = std::filesystem;

namespace {

struct data_directory {
  data_directory() {
    REQUIRE(::mkdtemp(path.data()));
    fill();
  }
  ~data_directory() { fs::remove_all(path); }

  void fill() const {
    for (const char* folder : {"log", "group-0", "group-1.2", "history"})
      fs::create_directory(path + "/" + folder);
    std::ofstream{path + "/FORMAT"} << "queen 1";
  }
  bool has(const std::string& name) const {
    return fs::exists(path + "/" + name);
  }

  std::string path =
    (fs::temp_directory_path() / "queen-repair-XXXXXX").string();
  posix_disk disk;
};

const error corruption{errc::damaged, "000012.sst: checksum mismatch"};

} // namespace

TEST_CASE("a repair moves replicated data aside once and deletes nothing") {
  data_directory data;
  repair member{data.disk, data.path};
  CHECK_FALSE(*member.load());
  REQUIRE(member.request(corruption));
  CHECK(data.has("log"));
  auto record = member.load()->value();
  CHECK(record.cause == corruption.detail);
  record.cluster = "a-b";
  record.groups = {{3, 70, std::string{"\0\xff m", 4}}, {}};
  SECTION("without interruption") {}
  SECTION("after a crash between two moves") {
    fs::create_directory(data.path + "/corrupt-1");
    fs::rename(data.path + "/log", data.path + "/corrupt-1/log");
  }
  REQUIRE(member.set_aside(record));
  for (const std::string name : {"FORMAT", "log", "group-0", "group-1.2"}) {
    CHECK_FALSE(data.has(name));
    CHECK(data.has("corrupt-1/" + name));
  }
  CHECK(data.has("history"));
  record.stage = repair_record::step::rejoining;
  CHECK(*member.load() == record);

  // A second request keeps what the first has recorded, even if it is
  // withdrawn.
  REQUIRE(member.request(corruption));
  REQUIRE(member.withdraw(member.load()->value()));
  CHECK(member.load()->value().groups == record.groups);
  REQUIRE(member.finish());
  CHECK_FALSE(*member.load());
}

TEST_CASE("a move resumes wherever a power loss has left each name") {
  enum place : uint8_t { source, target, both, both_after_two_losses };
  const std::map<std::string, place> places{
    {"FORMAT", GENERATE(source, target, both, both_after_two_losses)},
    {"group-0", GENERATE(source, target, both, both_after_two_losses)}};
  CAPTURE(places.at("FORMAT"), places.at("group-0"));
  data_directory data;
  std::ofstream{data.path + "/group-0/CURRENT"} << "MANIFEST-1";
  repair member{data.disk, data.path};
  REQUIRE(member.request(corruption));
  auto record = member.load()->value();
  record.groups.resize(1);
  fs::create_directory(data.path + "/corrupt-1");
  for (const auto& [name, where] : places) {
    const auto from = data.path + "/" + name;
    const auto to = data.path + "/corrupt-1/" + name;
    const auto links =
      fs::copy_options::recursive | fs::copy_options::create_hard_links;
    if (where != source)
      fs::copy(from, to, links);
    if (where == both_after_two_losses)
      fs::copy(from, to + "-copy", links);
    if (where == target)
      fs::remove_all(from);
  }

  REQUIRE(member.set_aside(record));

  CHECK(member.load()->value().stage == repair_record::step::rejoining);
  CHECK_FALSE(data.has("FORMAT"));
  CHECK_FALSE(data.has("group-0"));
  CHECK(data.has("corrupt-1/FORMAT"));
  CHECK(data.has("corrupt-1/group-0/CURRENT"));
  for (const auto& [name, where] : places) {
    CHECK(data.has("corrupt-1/" + name + "-copy") == (where >= both));
    CHECK(data.has("corrupt-1/" + name + "-copy-copy") == (where > both));
  }
}

TEST_CASE("a rebuild moves only the generations of its store") {
  data_directory data;
  fs::create_directory(data.path + "/group-10");
  repair member{data.disk, data.path};
  REQUIRE(member.request(corruption));
  auto record = member.load()->value();
  record.stores = {1};
  REQUIRE(member.set_aside(record));
  CHECK(data.has("corrupt-1/group-1.2"));
  for (const std::string name : {"FORMAT", "log", "group-0", "group-10"})
    CHECK(data.has(name));
}

TEST_CASE("a REPAIR file without a valid checksum still says that the node had "
          "data") {
  data_directory data;
  std::ofstream{data.path + "/REPAIR"}
    << GENERATE("rejoining corrupt-1\nwritten by 0.8.0\n",
                "rejoining corrupt-1\nx\ngroup 1 2 \nchecksum 00\n",
                "sejoining corrupt-1\n", "moving corrupt-1/../..\n");
  const auto record = repair{data.disk, data.path}.load()->value();
  CHECK(record.folder == "corrupt-1");
  CHECK(record.groups == std::vector<repair_record::group>(1));
}

TEST_CASE("repairs stop when corrupt data keeps piling up") {
  data_directory data;
  repair member{data.disk, data.path};
  for (size_t i = 0; i < repair::quarantines_max; ++i) {
    REQUIRE(member.request(corruption));
    auto record = member.load()->value();
    record.groups.resize(1);
    REQUIRE(member.set_aside(record));
    data.fill();
  }
  CHECK_FALSE(member.request(corruption));
  fs::remove_all(data.path + "/corrupt-1");
  REQUIRE(member.request(corruption));
  CHECK(member.load()->value().folder == "corrupt-1");
}

TEST_CASE("a flipped bit in the scratch file is an error, not other bytes") {
  data_directory data;
  const auto path = data.path + "/scratch";
  std::ofstream{path}.close();
  fs::create_hard_link(path, path + ".link"); // the file loses its own name
  const auto scratch = std::make_shared<scratch_file>(data.disk, path);
  const auto extent = scratch->put(std::string(5000, 'a'));
  REQUIRE(extent);
  std::fstream{path + ".link"}.seekp(4500).put('b');
  std::string bytes(100, '\0');
  REQUIRE(extent->read(1000, bytes));
  CHECK(bytes == std::string(100, 'a'));
  const auto read = extent->read(4450, bytes);
  REQUIRE_FALSE(read);
  CHECK(read.reason().code == errc::damaged);
}

} // namespace repair_test
