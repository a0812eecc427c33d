#include "net/ctl/suggested_command.hpp"
#include "net/ctl/terminal_text.hpp"
#include "net/sdk/cpp/json.hpp"

#include <catch2/catch.hpp>

namespace terminal_text_test {

using namespace queen::ctl;

TEST_CASE("control characters are replaced with visible escapes") {
  CHECK(escape_for_terminal("a\x1b[31mb\n\x07") == "a\\x1b[31mb\\n\\x07");
  CHECK(escape_for_terminal("\xc2\x9b"
                            "2J") == "\\x9b2J"); // the same as ESC [
  CHECK(escape_for_terminal("a\xe2\x80\xae"
                            "b") == "a\\u202eb"); // right to left
  CHECK(escape_for_terminal("\xff\xc3") == "\\xff\\xc3");
  CHECK(escape_for_terminal("größe 顧客 🙂") == "größe 顧客 🙂");
  CHECK(escape_multiline("a\n\tb\x1b") == "a\n\tb\\x1b");
}

TEST_CASE("escaping JSON for a terminal preserves its value") {
  auto text =
    std::string{"{\"a\":\"\x7f\xc2\x9b\xe2\x80\xae\xf3\xa0\x80\x81\"}"};
  auto safe = escape_json_text(text);
  for (unsigned char c : safe)
    CHECK((c >= 0x20 && c < 0x7f));
  auto before = queen::client::read_json(text);
  auto after = queen::client::read_json(safe);
  REQUIRE((before && after));
  using queen::client::write_json;
  CHECK(write_json(*before) == write_json(*after));
}

TEST_CASE("display width accounts for wide and combining characters") {
  CHECK(display_width("größe") == 5);
  CHECK(display_width("顧客") == 4);
  CHECK(display_width("e\xcc\x81") == 1);
  CHECK(truncate_middle("customer-42", 20) == "customer-42");
  auto truncated = truncate_middle("a-very-long-name-of-a-queue", 12);
  CHECK(display_width(truncated) == 12);
  CHECK(truncated.substr(0, 3) == "a-v");
  CHECK(truncated.substr(truncated.size() - 3) == "eue");
  CHECK(display_width(truncate_middle("顧客顧客顧客顧客", 7)) <= 7);
}

TEST_CASE("shell quoting always yields a single word") {
  CHECK(shell_quote("orders") == "orders");
  CHECK(shell_quote("") == "''");
  CHECK(shell_quote("$(rm -rf ~)") == "'$(rm -rf ~)'");
  CHECK(shell_quote("it's") == "'it'\\''s'");
  CHECK(shell_quote("a\x1b") == "$'a\\x1b'");
}

TEST_CASE("a request suggested by the broker is converted to a command") {
  CHECK(suggested_command("GET", "/api/v1/consumer-groups/billing", "") ==
        "queenctl cg describe billing");
  CHECK(suggested_command("GET", "/api/v1/consumer-groups/a%20b", "") ==
        "queenctl cg describe 'a b'");
  CHECK(suggested_command("POST", "/api/v1/dlq/replay",
                          R"({"queue":"orders","consumerGroup":"billing"})") ==
        "queenctl dlq redrive --queue=orders --cg=billing");
  CHECK(suggested_command("DELETE", "/api/v1/consumer-groups/-g/queues/-q", "",
                          " --context=prod") ==
        "queenctl cg delete --queue=-q --context=prod -- -g");
  CHECK(suggested_command("GET", "/api/v1/events?kind=restarted", "") ==
        "queenctl events --kind=restarted");
  CHECK(suggested_command("GET", "/api/v1/dlq?queue=orders", "") ==
        "queenctl dlq list --queue=orders");
  CHECK(suggested_command("POST", "/api/v1/new?a=1", R"({"b":1})") ==
        "curl -X POST \"$QUEEN_SERVER\"'/api/v1/new?a=1' -d '{\"b\":1}'");
}

} // namespace terminal_text_test
