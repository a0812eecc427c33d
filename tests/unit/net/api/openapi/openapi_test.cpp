#include "net/api/openapi/document.hpp"
#include "net/api/openapi/shape.hpp"
#include "net/api/routes.hpp"

#include "tests/support/source_dir.hpp"

#include <catch2/catch.hpp>
#include <rapidjson/stringbuffer.h>
#include <rapidjson/writer.h>

#include <fstream>
#include <set>

namespace openapi_test {

using namespace queen::net;

namespace {

std::string schema_of(const char* shape) {
  rapidjson::Document document;
  auto type = openapi::shape_reader{shape, document.GetAllocator()}.type();
  rapidjson::StringBuffer out;
  rapidjson::Writer<rapidjson::StringBuffer> writer{out};
  type.Accept(writer);
  return out.GetString();
}

} // namespace

TEST_CASE("routes and their OpenAPI operation ids are unique") {
  std::set<std::string_view> ids;
  std::set<std::pair<std::string_view, std::string_view>> targets;
  for (const auto& row : routes()) {
    INFO(row.method << " " << row.pattern);
    CHECK(targets.emplace(row.method, row.pattern).second);
    CHECK(ids.insert(row.doc.id).second);
    CHECK_FALSE(row.doc.summary.empty());
    CHECK_FALSE(row.doc.responses.empty());
  }
}

TEST_CASE("docs/openapi.json is what queen_docs writes") {
  std::ifstream in{queen::test::source_dir() + "/docs/openapi.json"};
  std::string committed{std::istreambuf_iterator<char>{in}, {}};
  // Not CHECK(a == b), which would print both.
  bool same = committed == openapi::document();
  INFO("run queen_docs docs");
  CHECK(same);
}

TEST_CASE("a short type becomes JSON Schema") {
  CHECK(schema_of("any") == "{}");
  CHECK(schema_of("text | null") == R"({"type":["string","null"]})");
  CHECK(schema_of("1..64") == R"({"type":"integer","minimum":1,"maximum":64})");
  CHECK(schema_of("0..") == R"({"type":"integer","minimum":0})");
  CHECK(schema_of("'a' | 'b' | null") ==
        R"({"type":["string","null"],"enum":["a","b",null]})");
  CHECK(schema_of("[Message]") ==
        R"({"type":"array","items":{"$ref":"#/components/schemas/Message"}})");
  CHECK(
    schema_of("Message | null") ==
    R"({"anyOf":[{"$ref":"#/components/schemas/Message"},{"type":"null"}]})");
  CHECK(schema_of("{*: bool}") ==
        R"({"type":"object","additionalProperties":{"type":"boolean"}})");
  CHECK(schema_of(R"({a: bool, b?: null "always"})") ==
        R"({"type":"object","properties":{"a":{"type":"boolean"},)"
        R"("b":{"type":"null","description":"always"}},"required":["a"]})");
}

} // namespace openapi_test
