#include "config/inline_bytes.hpp"

#include <catch2/catch.hpp>

namespace inline_bytes_test {

TEST_CASE("inline bytes keep their contents across their capacity") {
  const size_t piece = GENERATE(0, 1, 7, 8, 9);
  const size_t reserved = GENERATE(0, 9);
  queen::inline_bytes<8> bytes;
  std::string expected;
  for (char letter = 'a'; letter < 'm'; ++letter) {
    bytes.append(std::string(piece, letter));
    bytes.reserve(reserved);
    bytes.push_back('\0');
    expected += std::string(piece, letter) + '\0';
    auto copy = bytes;
    REQUIRE(copy.take() == expected);
  }
  bytes.clear();
  bytes.append("x");
  CHECK(bytes.str() == "x");
}

} // namespace inline_bytes_test
