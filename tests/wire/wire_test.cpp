// Every golden script against a real node of its own. What happens there is
// also what docs/openapi.json says.

#include "tests/support/api_document.hpp"
#include "tests/support/production.hpp"
#include "tests/support/script.hpp"
#include "tests/support/source_dir.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <filesystem>
#include <fstream>

using namespace queen::test;

namespace {

/// The paths of all scripts, or of the one in QUEEN_TEST_SCRIPT.
std::vector<std::string> scripts() {
  const std::filesystem::path folder = source_dir() + "/tests/golden/v1/wire";
  if (const char* name = std::getenv("QUEEN_TEST_SCRIPT"))
    return {(folder / name).string()};
  std::vector<std::string> paths;
  for (const auto& entry : std::filesystem::directory_iterator{folder})
    paths.push_back(entry.path().string());
  std::ranges::sort(paths);
  return paths;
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
  const auto signs = {"encryptionEnabled\":false", "isEncrypted\":false",
                      "storedBytes", "/api/v1/events"};
  return std::any_of(signs.begin(), signs.end(), [&](const char* sign) {
    return text.find(sign) != std::string::npos;
  });
}

} // namespace

TEST_CASE("golden scripts") {
  auto path = GENERATE(from_range(scripts()));
  auto script = read_script(path);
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
