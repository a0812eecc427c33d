#include "net/ctl/arguments.hpp"
#include "net/ctl/json_path.hpp"
#include "net/ctl/yaml.hpp"
#include "net/sdk/cpp/json.hpp"

#include <catch2/catch.hpp>

namespace json_test {

using namespace queen;
using client::read_json;
using client::write_json;

TEST_CASE("JSON round-trips with every digit of its numbers") {
  auto text = GENERATE(as<std::string>{}, "0.10", "1e400", "-0", "-0.0",
                       "18446744073709551616", "3.141592653589793238462643",
                       "1.97", "2.0", "-9223372036854775808",
                       R"({"a":[1,null,true,"\u0000é"],"b":{}})", R"("")");
  auto parsed = read_json(text);
  REQUIRE(parsed);
  CHECK(write_json(*parsed) == text);
}

TEST_CASE("invalid JSON is reported with its byte offset") {
  std::string reason;
  CHECK_FALSE(read_json("{\"a\":1,}", &reason));
  CHECK(reason.find("byte 7") != reason.npos);
  CHECK_FALSE(read_json("\"\xff\""));
  CHECK_FALSE(read_json(""));
  CHECK_FALSE(read_json("1 2"));
}

TEST_CASE("deep nesting round-trips, and excessive nesting is an error") {
  std::string deep(5000, '[');
  deep += std::string(5000, ']');
  auto parsed = read_json(deep);
  REQUIRE(parsed);
  CHECK(write_json(*parsed) == deep);
  std::string reason;
  CHECK_FALSE(read_json(std::string(1'000'000, '[')));
  CHECK_FALSE(read_json(
    std::string(1'000'000, '[') + std::string(1'000'000, ']'), &reason));
  CHECK(reason.find("deeper") != reason.npos);
}

TEST_CASE("members are found by path, and absent members yield defaults") {
  auto root = read_json(R"({"a":{"b":1.50,"c":"x"},"n":null,"l":[1]})");
  REQUIRE(root);
  CHECK(client::text_at(*root, "a.b") == "1.50");
  CHECK(client::number_at(*root, "a.b") == 1.5);
  CHECK(client::text_at(*root, "a.c") == "x");
  CHECK(client::text_at(*root, "a.c.d").empty());
  CHECK(client::find(*root, "n") == nullptr);
  CHECK(client::list_at(*root, "l").Size() == 1);
  CHECK(client::list_at(*root, "a").Empty());
}

// -- jsonpath -----------------------------------------------------------------

TEST_CASE("jsonpath follows kubectl's syntax") {
  auto root = read_json(R"({"queues":[{"name":"a","pending":3,"o":{"x":1}},
                          {"name":"b","pending":120}],"k.d":true})");
  REQUIRE(root);
  auto evaluate = [&](const char* path) {
    CHECK(ctl::json_path_error(path) == "");
    return ctl::apply_json_path(path, *root);
  };
  CHECK(evaluate("{.queues[*].name}") == "a b");
  CHECK(evaluate("{.queues[0].name}") == "a");
  CHECK(evaluate("{.queues[-1].name}") == "b");
  CHECK(evaluate("{.queues[0:1].name}") == "a");
  CHECK(evaluate("{$.queues[?(@.pending > 100)].name}") == "b");
  CHECK(evaluate("{.queues[?(@.name==\"a\")].pending}") == "3");
  CHECK(evaluate("{.queues[?(@.o)].name}") == "a");
  CHECK(evaluate("{['k.d']}") == "true");
  CHECK(evaluate("{.k\\.d}") == "true");
  CHECK(evaluate("{..name}") == "a b");
  CHECK(evaluate("{.queues[0].o}") == R"({"x":1})");
  CHECK(
    evaluate("{range .queues[*]}{.name}{\"\\t\"}{.pending}{\"\\n\"}{end}") ==
    "a\t3\nb\t120\n");
  CHECK(evaluate("names: {.queues[*].name}!") == "names: a b!");
  CHECK(evaluate(".queues[1].name") == "b");
  CHECK(evaluate("queues[1].name") == "b");
  CHECK(evaluate("{.absent}").empty());
}

TEST_CASE("a malformed jsonpath is reported") {
  auto path = GENERATE("{.a", "{.a[}", "{range .a}{.b}", "{end}",
                       "{.a[?(@.b==1]}", "{.}x}{");
  INFO(path);
  CHECK(ctl::json_path_error(path) != "");
}

// -- YAML ---------------------------------------------------------------------

TEST_CASE("unquoted YAML scalars are typed, and quoted ones are strings") {
  auto parsed = ctl::read_yaml("a: 1\nb: '1'\nc: true\nd: ~\ne: [x, 2.50]\n"
                               "f: 2026-07-30\n---\nkind: Queue\n",
                               "file");
  REQUIRE(parsed.size() == 2);
  CHECK(write_json(parsed[0]) ==
        R"({"a":1,"b":"1","c":true,"d":null,"e":["x",2.50],"f":"2026-07-30"})");
}

TEST_CASE("JSON is accepted as YAML") {
  auto parsed =
    ctl::read_yaml(R"({"kind": "Queue", "config": {"leaseTime": 5}})", "file");
  REQUIRE(parsed.size() == 1);
  CHECK(write_json(parsed[0]) ==
        R"({"kind":"Queue","config":{"leaseTime":5}})");
}

TEST_CASE("a YAML syntax error names its line") {
  try {
    ctl::read_yaml("a: 1\nb: [1\n", "file");
    FAIL("expected a syntax error");
  } catch (const ctl::command_error& failure) {
    CHECK(failure.code == ctl::exit_code::usage_error);
    CHECK(std::string{failure.what()}.find("line 3") != std::string::npos);
  }
}

TEST_CASE("YAML output parses back to the same value") {
  auto root = read_json(
    R"({"a":"true","b":"7","c":{"d":[1,{"e":"x: y","f":[]},[2,[3]]]},"g":"","h":null,)"
    R"("i j":"line\nline","k":"\u001b[31m"})");
  REQUIRE(root);
  auto text = ctl::write_yaml(*root);
  INFO(text);
  CHECK(text.find('\x1b') == text.npos);
  auto reparsed = ctl::read_yaml(text, "text");
  REQUIRE(reparsed.size() == 1);
  CHECK(write_json(reparsed[0]) == write_json(*root));
}

} // namespace json_test
