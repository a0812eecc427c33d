// Filters. An input is a filter, then a line break and a payload.

#include "actors/domain/where.hpp"
#include "config/json/json_reader.hpp"
#include "config/json/json_text.hpp"
#include "tests/fuzz/parsers/target.hpp"

namespace queen::fuzz {

namespace {

void check(const std::string& input) {
  auto line_end = input.find('\n');
  auto text = input.substr(0, line_end);
  auto payload = line_end == input.npos ? "null" : input.substr(line_end + 1);
  auto filter = domain::where::parse(text);
  if (!is_utf8(text))
    return;
  if (!filter)
    return expect(filter.reason().code == errc::bad_where &&
                    is_utf8(filter.reason().detail),
                  "a rejection is bad_where with a printable reason");
  ++accepted_inputs;
  auto stored = filter->text();
  expect(is_utf8(stored), "the stored text is UTF-8");
  auto reread = domain::where::parse(stored);
  expect(reread && reread->same_as(*filter),
         "the stored text reads back as the same filter");
  domain::where_subject message{"q", "p", "t", payload, R"({"type":"a.b"})"};
  auto matched = filter->matches(message), again = reread->matches(message);
  expect(matched || !is_json(payload),
         "whatever a push accepts can be filtered");
  expect(!matched || !again || *matched == *again,
         "the stored text selects the same messages");
}

} // namespace

// Each seed is a filter, a line break and a payload.
// NOLINTBEGIN(bugprone-suspicious-missing-comma)
std::vector<std::string> seeds() {
  return {
    "data.kind in ('a','it''s',null) and data.n >= 1.5e3\n"
    R"({"kind":"a","n":1500})",
    "data.ids.1 = 18446744073709551001 and headers.type prefix 'a.'\n"
    R"({"ids":[1e999,18446744073709551001]})",
    R"([{"field":"data.a b","op":"!prefix","value":"\ud83d"}])"
    "\n"
    R"({"a b":"\ud83d"})",
    R"([{"field":"data","op":"in","value":[0.10000000000000001,-1e400,true]}])"
    "\n0.1",
    "queue != 'x' and data.x exists and transactionId < 'u'\n{\"x\":[]}"};
}
// NOLINTEND(bugprone-suspicious-missing-comma)

} // namespace queen::fuzz

int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  queen::fuzz::check(queen::fuzz::as_text(data, size));
  return 0;
}
