// Reading one value of stored JSON by its path.

#include "config/json/json_reader.hpp"

#include <catch2/catch.hpp>

namespace json_path_test {

using namespace queen;

namespace {

std::string value_at(const std::string& text,
                     const std::vector<std::string>& path) {
  auto parsed =
    json_document::parse_path(std::make_shared<const std::string>(text), path);
  auto document = std::get_if<json_document>(&parsed);
  if (!document)
    return "invalid";
  auto value = document->at_path();
  return value ? std::string{value->raw()} : "absent";
}

} // namespace

TEST_CASE("a path selects members by name and elements by index") {
  const std::string text = R"( {"a":[[],{"0":"x"},[5,6]],"b":{"a":1}} )";
  CHECK(value_at(text, {"a", "1", "0"}) == R"("x")");
  CHECK(value_at(text, {"a", "2", "1"}) == "6");
  CHECK(value_at(text, {"b"}) == R"({"a":1})");
  CHECK(value_at(" 7 ", {}) == "7");
  CHECK(value_at(text, {"a", "3"}) == "absent");
  CHECK(value_at(text, {"a", "first"}) == "absent");
  CHECK(value_at(text, {"b", "a", "a"}) == "absent");
}

TEST_CASE("a repeated member replaces everything below the earlier one") {
  CHECK(value_at(R"({"a":{"b":1},"a":{"c":2}})", {"a", "b"}) == "absent");
  CHECK(value_at(R"({"a":{"b":1},"\u0061":{"b":2}})", {"a", "b"}) == "2");
}

TEST_CASE("the whole text is validated, but not its encoding") {
  CHECK(value_at(R"({"a":1,"b":})", {"a"}) == "invalid");
  CHECK(value_at("{\"a\":1,\"b\":\"\xff\"}", {"a"}) == "1");
}

} // namespace json_path_test
