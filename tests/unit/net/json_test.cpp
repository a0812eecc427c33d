// The short cuts of the JSON reader and writer give what the long way gives.

#include "net/http/json/json_reader.hpp"
#include "net/http/json/json_writer.hpp"

#include <catch2/catch.hpp>

using namespace queen::net;

namespace {

json_document read(std::string text) {
  return std::get<json_document>(
    json_document::parse(std::make_shared<const std::string>(std::move(text))));
}

std::string member(std::string text, std::string_view name) {
  auto document = read(std::move(text));
  auto found = document.root().find(name);
  return std::string{found ? found->raw() : "none"};
}

} // namespace

TEST_CASE("of members with one name the last counts, however it is written") {
  CHECK(member(R"({"key":1,"b":2,"key":3})", "key") == "3");
  CHECK(member(R"({"key":1,"\u006bey":2})", "key") == "2");
  CHECK(member(R"({"\u006bey":1,"key":2})", "key") == "2");
  CHECK(member(R"({"\u006bey":1})", "key") == "1");
}

TEST_CASE("a name that is only alike, or stands deeper, is not found") {
  CHECK(member(R"({"kez":1})", "key") == "none");
  CHECK(member(R"({"key":1,"kez":2,"":3})", "key") == "1");
  CHECK(member(R"({"items":{"key":1}})", "key") == "none");
  CHECK(member(R"([{"key":1}])", "key") == "none");
}

TEST_CASE("what needs an escape gets it, wherever in a text it stands") {
  for (size_t size = 0; size < 50; ++size)
    for (size_t at = 0; at <= size; ++at)
      for (const char* odd : {"\"", "\\", "\n", "é"}) {
        auto text = std::string(size, 'a').insert(at, odd);
        auto document = read(json_writer{}.text(text).take());
        REQUIRE(document.root().text() == text);
      }
}

TEST_CASE("a text is judged without the bytes behind it, at any length") {
  for (size_t size : {0, 15, 2045, 2046, 2047, 100000}) {
    auto text = '"' + std::string(size, 'a') + '"';
    CHECK(is_json(text));
    CHECK_FALSE(is_json(std::string_view{text}.substr(0, size + 1)));
  }
}
