// Every golden script against a real node of its own. What happens there is
// also what docs/openapi.json says.

#include "tests/support/api_document.hpp"
#include "tests/support/production.hpp"
#include "tests/support/released.hpp"
#include "tests/support/script.hpp"
#include "tests/support/source_dir.hpp"
#include "tests/wire/corrections.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>

using namespace queen::test;

namespace {

/// The paths of each script's versions, oldest first. A version is stored once,
/// with the first release that had it.
std::map<std::string, std::vector<std::string>> script_versions() {
  std::map<std::string, std::vector<std::string>> versions;
  auto add = [&](const std::string& directory) {
    if (!std::filesystem::exists(directory))
      return; // the release changed no script
    for (auto& entry : std::filesystem::directory_iterator{directory})
      if (entry.path().extension() == ".txt")
        versions[entry.path().filename().string()].push_back(
          entry.path().string());
  };
  for (auto& release : frozen_releases())
    add(frozen_path(release + "/wire"));
  add(source_dir() + "/tests/golden/v1/wire");
  if (const char* name = std::getenv("QUEEN_TEST_SCRIPT"))
    return {{name, versions.at(name)}};
  return versions;
}

/// The newest version of all scripts, or of the one in QUEEN_TEST_SCRIPT.
std::vector<std::string> scripts() {
  std::vector<std::string> paths;
  for (auto& [name, versions] : script_versions())
    paths.push_back(versions.back());
  return paths;
}

/// The frozen groups.txt pins a lag of 0 seconds, so no time may pass in it.
auto load_script(const std::string& path) {
  auto script = read_script(path);
  if (path.ends_with("/groups.txt"))
    script.environment["QUEEN_CLOCK"] = "manual";
  return script;
}

void check_superseded_script(const std::string& path) {
  auto script = load_script(path);
  broker node{script.environment};
  auto api = node.connect();
  corrections known{path};
  for (auto& test_case : script.cases) {
    captured_values captured;
    for (auto& step : test_case.exchanges) {
      auto response = send_request(api, step, captured);
      known.check_covered(std::to_string(step.line),
                          breaking_changes(step, response, captured));
    }
  }
  known.check_all_used();
}

const api_document& described() {
  static const api_document all{[] {
    std::ifstream in{source_dir() + "/docs/openapi.json"};
    return std::string{std::istreambuf_iterator<char>{in}, {}};
  }()};
  return all;
}

/// Whether the script pins something that the encryption switch changes.
bool depends_on_plaintext(const std::string& path) {
  std::ifstream in{path};
  const std::string text{std::istreambuf_iterator<char>{in}, {}};
  const auto signs = {"QUEEN_FORMAT_HOLD", "encryptionEnabled\":false",
                      "isEncrypted\":false", "storedBytes", "/api/v1/events"};
  return std::any_of(signs.begin(), signs.end(), [&](const char* sign) {
    return text.find(sign) != std::string::npos;
  });
}

} // namespace

TEST_CASE("golden scripts") {
  auto path = GENERATE(from_range(scripts()));
  auto script = load_script(path);
  broker node{script.environment};
  auto api = node.connect();
  if (production_profile() && !depends_on_plaintext(path))
    REQUIRE(
      api.call_with_retry("POST", "/api/v1/admin/encryption", R"({"all":true})")
        .status == 200);
  for (auto& c : script.cases) {
    INFO(path << ", case: " << c.name);
    captured_values kept;
    for (auto& x : c.exchanges) {
      sent_request asked{x.method, substitute(x.path, kept),
                         substitute(x.body, kept)};
      auto got = check_exchange(api, x, kept);
      INFO("line " << x.line << ": " << x.method << " " << x.path);
      INFO("answer " << got.status << " " << got.body.substr(0, 2000));
      CHECK(described().difference(asked, got) == "");
    }
  }
}

TEST_CASE("a script's expectation objects to what differs") {
  captured_values kept;
  CHECK(difference(R"({"a":1})", R"({"a":1})", kept) == "");
  CHECK(difference(R"({"a":1})", R"({"a":2})", kept) != "");
  CHECK(difference(R"({"a":1})", R"({"a":1,"b":2})", kept) != "");
  CHECK(difference(R"({"a":1,"...":0})", R"({"a":1,"b":2})", kept) == "");
  CHECK(difference(R"({"a":1,"...":0})", R"({"b":2})", kept) != "");
  CHECK(difference(R"(["<int>"])", R"(["1"])", kept) != "");
  CHECK(difference(R"(["~ab"])", R"(["abc"])", kept) == "");
  CHECK(difference(R"(["~ab"])", R"(["a"])", kept) != "");
  CHECK(difference(R"(["<uuid>"])",
                   R"(["01980000-0000-7000-8000-000000000000"])", kept) == "");
  CHECK(difference(R"(["<uuid>"])", R"(["01980000"])", kept) != "");
  CHECK(difference(R"([1])", R"([1,2])", kept) != "");
  CHECK(difference(R"({"a":"<int:x>"})", R"({"a":17})", kept) == "");
  CHECK(substitute("n=$x.", kept) == "n=17.");
}

TEST_CASE("the superseded scripts of releases still hold", "[released]") {
  for (auto& [name, versions] : script_versions())
    std::for_each(versions.begin(), versions.end() - 1,
                  check_superseded_script);
}

TEST_CASE("a response may add members to a release's, but not change them") {
  auto locations = [](const std::string& body) {
    queen::test::exchange step;
    step.expected = R"({"a":1,"b":["<text>"]})";
    api_response response;
    response.body = body;
    captured_values captured;
    std::string found;
    for (auto& change : breaking_changes(step, response, captured))
      found += change.location + ";";
    return found;
  };
  CHECK(locations(R"({"a":1,"b":["x"],"added":0})") == "");
  CHECK(locations(R"({"a":true,"b":["x"]})") == "body.a;");
  CHECK(locations(R"({"a":1,"b":["x","y"]})") == "body.b;");
  CHECK(locations(R"({"b":[2]})") == "body.a;body.b[0];");
}
