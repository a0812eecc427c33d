// The fast paths of the JSON reader and writer.

#include "actors/domain/request_structures.hpp"
#include "config/json/json_reader.hpp"
#include "config/json/json_writer.hpp"

#include <catch2/catch.hpp>

namespace json_test {

using namespace queen;

namespace {

json_document read(std::string text) {
  return std::get<json_document>(
    json_document::parse(std::make_shared<const std::string>(std::move(text)),
                         domain::is_request_structure));
}

std::string member(std::string text, std::string_view name) {
  auto document = read(std::move(text));
  auto found = document.root().find(name);
  return std::string{found ? found->raw() : "none"};
}

} // namespace

TEST_CASE("the last duplicate member wins, with or without escapes") {
  CHECK(member(R"({"key":1,"b":2,"key":3})", "key") == "3");
  CHECK(member(R"({"key":1,"\u006bey":2})", "key") == "2");
  CHECK(member(R"({"\u006bey":1,"key":2})", "key") == "2");
  CHECK(member(R"({"\u006bey":1})", "key") == "1");
}

TEST_CASE("a similar or nested member name does not match") {
  CHECK(member(R"({"kez":1})", "key") == "none");
  CHECK(member(R"({"key":1,"kez":2,"":3})", "key") == "1");
  CHECK(member(R"({"items":{"key":1}})", "key") == "none");
  CHECK(member(R"([{"key":1}])", "key") == "none");
}

TEST_CASE("special characters are escaped at every position") {
  for (size_t size = 0; size < 50; ++size)
    for (size_t position = 0; position <= size; ++position)
      for (const char* special : {"\"", "\\", "\n", "é"}) {
        auto text = std::string(size, 'a').insert(position, special);
        auto document = read(json_writer{}.text(text).take());
        REQUIRE(document.root().text() == text);
      }
}

TEST_CASE("validation does not read past the end of the text") {
  for (size_t size : {0, 15, 2045, 2046, 2047, 100000}) {
    auto text = '"' + std::string(size, 'a') + '"';
    CHECK(is_json(text));
    CHECK_FALSE(is_json(std::string_view{text}.substr(0, size + 1)));
  }
}

} // namespace json_test
