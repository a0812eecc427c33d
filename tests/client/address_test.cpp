#include "net/sdk/cpp/address.hpp"

#include <catch2/catch.hpp>

namespace address_test {

using namespace queen::client;

TEST_CASE("the scheme and port of an address are optional") {
  auto normalized = [](const char* text) {
    auto servers = read_servers(text);
    REQUIRE(servers);
    REQUIRE(servers->size() == 1);
    return servers->front().text();
  };
  CHECK(normalized("localhost") == "http://localhost:6632");
  CHECK(normalized("http://a:80") == "http://a:80");
  CHECK(normalized("https://queen.example") == "https://queen.example:443");
  CHECK(normalized("https://a/queen/") == "https://a:443/queen");
  CHECK(normalized("[::1]:7000") == "http://[::1]:7000");
  CHECK(normalized("http://[::1]") == "http://[::1]:6632");
}

TEST_CASE("a comma-separated list yields several servers") {
  auto servers = read_servers("http://a:1,http://b:2");
  REQUIRE(servers);
  REQUIRE(servers->size() == 2);
  CHECK(servers->back().host == "b");
}

TEST_CASE("a malformed address is rejected") {
  auto text = GENERATE("", "http://", "a,", "a:", "a:0", "a:66000", "a:x",
                       "a b", "user@a", "[::1", "a\r\nX: y");
  INFO(text);
  CHECK_FALSE(read_servers(text));
}

TEST_CASE("only path parameters and query values are percent-encoded") {
  CHECK(path({"/q/", "a/b ü%", "/seek"}) == "/q/a%2Fb%20%C3%BC%25/seek");
  query target{"/q"};
  target.add("a", "1&2").add("left out", "").add("b", 7);
  CHECK(target.text() == "/q?a=1%262&b=7");
}

} // namespace address_test
