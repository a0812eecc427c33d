#include "net/ctl/quantities.hpp"

#include <catch2/catch.hpp>

namespace quantities_test {

using namespace queen::ctl;

TEST_CASE("a size is exact in decimal and binary units") {
  CHECK(parse_size("0") == 0);
  CHECK(parse_size("1048576B") == 1048576);
  CHECK(parse_size("10MiB") == 10485760);
  CHECK(parse_size("10 mib") == 10485760);
  CHECK(parse_size("1.5GiB") == 1610612736);
  CHECK(parse_size("4.1MB") == 4100000);
  CHECK(parse_size("9223372036854775807") == INT64_MAX);
}

TEST_CASE("a size that is ambiguous, fractional or too large is rejected") {
  for (auto text :
       {"", "MiB", ".", "10M", "10 ", "-1", "1.5", "0.1KiB", "1.2.3MB", "1e6",
        "9223372036854775808", "8388608TiB", "999999999999999999999999TiB"}) {
    INFO(text);
    CHECK_FALSE(parse_size(text));
  }
}

TEST_CASE("a decimal has only digits and a point") {
  CHECK(parse_decimal("2") == 2.0);
  CHECK(parse_decimal(".25") == 0.25);
  for (auto text : {"", ".", "-1", "1,5", "20%", "nan", "inf", "1e1"}) {
    INFO(text);
    CHECK_FALSE(parse_decimal(text));
  }
}

} // namespace quantities_test
