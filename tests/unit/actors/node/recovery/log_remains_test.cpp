#include "actors/node/recovery/log_remains.hpp"

#include <catch2/catch.hpp>

#include <sstream>

namespace log_remains_test {

using queen::persistence::record_kind;

/// The stores of groups a and b end at entry 3. In `log`, "a1" is an entry, "?"
/// one unreadable record and "*" any number. Returns the new log's entries.
std::string rebuilt(const std::string& log) {
  queen::actors::log_remains remains{{{1, 3}, {1, 3}}};
  std::istringstream words{log};
  for (std::string word; words >> word;) {
    if (word.size() == 1)
      remains.add_gap();
    else
      remains.add({record_kind::entry, 0, static_cast<uint32_t>(word[0] - 'a'),
                   1, std::stoul(word.substr(1)), nullptr});
    if (word == "?")
      remains.limit_gap();
  }
  const auto records = std::move(remains).finish();
  if (!records)
    return "refused";
  std::string entries;
  for (const auto& record : *records)
    if (record.kind == record_kind::entry)
      entries +=
        static_cast<char>('a' + record.group) + std::to_string(record.index);
  return entries;
}

TEST_CASE("a rebuild keeps the entries behind a gap in applied ones") {
  CHECK(rebuilt("a1 b1 * a4 b3 b4 a5") == "a4a5b4");
  CHECK(rebuilt("* b3 a4 a5 a4") == "a4");
}

TEST_CASE("a rebuild attributes single records to the group that skips them") {
  CHECK(rebuilt("b3 a1 ? a3 a4") == "a4");
  CHECK(rebuilt("a2 b3 ? b4") == "b4");
}

TEST_CASE("a rebuild is refused if an entry could be lost") {
  const std::string log =
    GENERATE("a3 ? a5 b3", "a5 b3", "a3 b3 *", "b3 a1 * a3", "b3 a2 ? a3",
             "b3 a1 ? ? a3", "a3 b3 c1");
  CAPTURE(log);
  CHECK(rebuilt(log) == "refused");
}

} // namespace log_remains_test
