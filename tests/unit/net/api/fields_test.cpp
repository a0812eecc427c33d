// Views of a request's text members, with and without escapes.

#include "actors/domain/request_structures.hpp"
#include "net/api/fields.hpp"

#include <catch2/catch.hpp>

namespace fields_test {

using namespace queen;

struct fixture {
  const json_document document = std::get<json_document>(json_document::parse(
    std::make_shared<const std::string>(
      R"({"plain":"orders","escaped":"a\/b\u0021","empty":"","none":null,)"
      R"("number":7,"broken":"\ud800"})"),
    domain::is_request_structure));
  net::fields in{document.root(), {"items", 2}};
};

TEST_CASE_METHOD(fixture, "a view of a member has its unescaped text") {
  CHECK(in.required_view("plain") == "orders");
  CHECK(in.required_view("escaped") == "a/b!");
  CHECK(in.optional_view("plain") == "orders");
  CHECK(in.optional_view("escaped") == "a/b!");
  CHECK(in.optional_view("empty") == std::string_view{});
  CHECK_FALSE(in.optional_view("none"));
  CHECK_FALSE(in.optional_view("absent"));
  CHECK_FALSE(in.failed());
}

TEST_CASE_METHOD(fixture, "a required view of anything but text is an error") {
  const std::string name = GENERATE("absent", "none", "number", "broken");
  CHECK(in.required_view("escaped") == "a/b!");
  CHECK(in.required_view(name).empty());
  CHECK(in.first_problem().message.starts_with("items[2]." + name + " "));
}

TEST_CASE_METHOD(fixture, "an optional view of another value is an error") {
  const std::string name = GENERATE("number", "broken");
  CHECK_FALSE(in.optional_view(name));
  CHECK(in.first_problem().message.starts_with("items[2]." + name + " "));
}

} // namespace fields_test
