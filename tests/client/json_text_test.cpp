#include "net/sdk/cpp/base64.hpp"
#include "net/sdk/cpp/json_text.hpp"

#include <catch2/catch.hpp>

namespace json_text_test {

using namespace queen::client;

TEST_CASE("JSON text is accepted at any depth, with any number and escape") {
  auto deep = std::string(100000, '[') + std::string(100000, ']');
  for (std::string text : {"1e999", "-0.10", R"("\ud800")",
                           " {\"a\" : [ {} , null ] }\n", deep.c_str()})
    CHECK(is_json(text));
}

TEST_CASE("text that would change the structure of a request is not JSON") {
  for (auto text :
       {"", "1},{\"a\":2", "1,2", "[1,]", "{\"a\":1,}", "{1:2}", "[}", "01",
        "1.", "NaN", "\"a", "\"\\x\"", "\"\n\"", "\"\xff\""}) {
    INFO(text);
    CHECK_FALSE(is_json(text));
  }
}

TEST_CASE("a view gives members as their original text") {
  json_view object{
    R"({"a": [1.50, {"b":"}"}], "\u0063": "x\n\ud83d\ude00", "n": 9007199254740993})"};
  auto elements = object["a"].elements();
  REQUIRE(elements.size() == 2);
  CHECK(elements[0].text() == "1.50");
  CHECK_FALSE(elements[0].integer());
  CHECK(elements[1]["b"].string() == "}");
  CHECK(object["c"].string() == "x\n😀");
  CHECK(object["n"].integer() == 9007199254740993);
  CHECK(object["b"].is_absent());
  CHECK(object.members().size() == 3);
}

TEST_CASE("a view finds the end of escaped, empty and truncated values") {
  json_view object{R"({ "a" : "\\" , "b":"\",]", "c":[ ], "d":"\ud800" })"};
  CHECK(object["a"].string() == "\\");
  CHECK(object["b"].string() == "\",]");
  CHECK(object["c"].elements().empty());
  CHECK(object["d"].string() == "\uFFFD");
  for (auto text : {R"({"a")", R"({"a":[1)", R"({"a":"\)"})
    CHECK(json_view{text}["a"].is_absent());
}

TEST_CASE("base64 survives a round trip, and malformed text is rejected") {
  for (std::string bytes : {"", "a", "ab", "abc", "\xff\xfe\x01\x02"})
    CHECK(decode_base64(encode_base64(bytes)) == bytes);
  CHECK(decode_base64("YQ") == "a");
  for (auto text : {"Y", "Y=Q=", "YQ!=", " YQ="})
    CHECK_FALSE(decode_base64(text));
}

} // namespace json_text_test
