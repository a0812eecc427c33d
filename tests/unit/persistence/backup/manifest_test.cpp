#include "persistence/backup/manifest.hpp"
#include "persistence/sha256.hpp"

#include <catch2/catch.hpp>

namespace manifest_test {

using namespace queen;
using namespace queen::persistence;

namespace {

backup_manifest sample() {
  backup_manifest out;
  out.version = "0.4.0";
  out.level = 2;
  out.node = 3;
  out.created_at = "2026-07-31T11:02:44.512873Z";
  out.groups = {{78, {{"CURRENT", 16, "aa"}, {"000012.sst", 1 << 20, "bb"}}},
                {0, {{"CURRENT", 16, "cc"}}}};
  return out;
}

std::string describe_mismatch(const backup_manifest& manifest,
                              const std::vector<std::string>& entries) {
  const auto checked = check_entries(manifest, entries);
  return checked ? "" : checked.reason().detail;
}

} // namespace

TEST_CASE("SHA-256 can be computed incrementally") {
  sha256 sum;
  CHECK(sum.take() ==
        "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855");
  sum.add("ab");
  sum.add("c");
  CHECK(sum.take() ==
        "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
}

TEST_CASE("a manifest survives a round trip") {
  auto written = sample();
  written.cluster = GENERATE("", "019fb7d2-6c00-7000-8000-000000000001");
  auto read = decode_manifest(encode(written));
  REQUIRE(read);
  CHECK(*read == written);
}

TEST_CASE("a manifest with one wrong byte is rejected") {
  const auto good = encode(sample());
  for (size_t at = 0; at + 2 < good.size(); ++at) {
    auto wrong = good;
    wrong[at] ^= 1;
    INFO(at);
    auto read = decode_manifest(wrong);
    REQUIRE_FALSE(read);
    CHECK(read.reason().code == errc::damaged);
  }
  for (size_t size : {size_t{0}, good.size() / 2, good.size() - 3})
    CHECK_FALSE(decode_manifest(good.substr(0, size)));
}

TEST_CASE(
  "a manifest of a newer format level names the version that reads it") {
  auto text = encode(sample());
  text.replace(text.find("\"level\": 2"), 10, "\"level\": 99");
  text.replace(text.find("\"reader\": \"0.2.0\""), 17, "\"reader\": \"9.1.0\"");
  const auto checksum_at = text.rfind(",\n    \"sha256\"");
  sha256 sum;
  sum.add(std::string_view{text}.substr(0, checksum_at));
  text = text.substr(0, checksum_at) + ",\n    \"sha256\": \"" + sum.take() +
         "\"\n}\n";
  auto read = decode_manifest(text);
  REQUIRE_FALSE(read);
  CHECK(read.reason().code == errc::format_newer);
  CHECK(read.reason().detail.find("queend 9.1.0") != std::string::npos);
}

TEST_CASE("a file name in a manifest cannot escape the backup directory") {
  for (const char* name : {"../x", "a/b", "..", ""}) {
    auto bad = sample();
    bad.groups[0].files[0].name = name;
    CHECK_FALSE(decode_manifest(encode(bad)));
  }
}

TEST_CASE("missing, added and renamed files are reported by name") {
  const std::vector<std::string> all{
    "MANIFEST.json",      "group-0",        "group-1", "group-0/CURRENT",
    "group-0/000012.sst", "group-1/CURRENT"};
  CHECK(describe_mismatch(sample(), all).empty());
  auto missing = all;
  missing.erase(missing.begin() + 4);
  CHECK(describe_mismatch(sample(), missing) == "missing: group-0/000012.sst");
  auto added = all;
  added.emplace_back("group-1/notes");
  CHECK(describe_mismatch(sample(), added) ==
        "not in its manifest: group-1/notes");
  auto renamed = all;
  renamed[4] = "group-0/000013.sst";
  CHECK(describe_mismatch(sample(), renamed) ==
        "missing: group-0/000012.sst; "
        "not in its manifest: group-0/000013.sst");
}

} // namespace manifest_test
