#include "net/http/router.hpp"
#include "net/http/url.hpp"

#include <catch2/catch.hpp>

namespace router_test {

using namespace queen::net;

TEST_CASE("a literal segment wins over a parameter, and names are decoded") {
  router table;
  table.add("GET", "/q/:queue", 1);
  table.add("GET", "/q/all", 2);
  table.add("DELETE", "/q/:queue", 3);
  table.add("PUT", "/kv/*key", 4);
  CHECK(table.match("GET", "/q/all").index == 2u);
  CHECK(table.match("GET", "/q/a%2Fb%zz").parameters ==
        std::vector<std::string>{"a/b%zz"});
  CHECK(table.match("PUT", "/kv/a/b%20c").parameters ==
        std::vector<std::string>{"a/b c"});
  CHECK(table.match("POST", "/q/x").allow == "GET, DELETE");
  CHECK(table.match("GET", "/none").allow.empty());
  CHECK(table.match("GET", "/q/").parameters == std::vector<std::string>{""});
  CHECK_FALSE(table.match("GET", "/q").index);
  CHECK_FALSE(table.match("PUT", "/kv/").index);
}

TEST_CASE("a route is matched by its text, not by the lengths of segments") {
  router table;
  table.add("GET", "/q/all", 1);
  table.add("GET", "/1/2/3/4/5/6/7/8/nine", 2);
  CHECK(table.match("GET", "/%71/%61ll").index == 1u);
  CHECK_FALSE(table.match("GET", "/q/any").index);
  CHECK_FALSE(table.match("GET", "/q/all" + std::string(256, 'l')).index);
  CHECK(table.match("GET", "/1/2/3/4/5/6/7/8/nine").index == 2u);
  CHECK_FALSE(table.match("GET", "/1/2/3/4/5/6/7/8/ten").index);
}

TEST_CASE("the last query parameter of a name counts") {
  CHECK(query_parameters{"a=1&b=x+y%21&a=2"}.find("a") == "2");
  CHECK(query_parameters{"a=1&b=x+y%21"}.find("b") == "x y!");
  CHECK_FALSE(query_parameters{"a=1"}.find("c"));
}

} // namespace router_test
