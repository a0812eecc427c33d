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

TEST_CASE("inline bytes can be extended after they have adopted a string") {
  std::string expected(GENERATE(0, 3, 40), 'a');
  queen::inline_bytes<8> bytes;
  bytes.adopt(expected);
  for (int round = 0; round < 6; ++round) {
    bytes.push_back('b');
    bytes.append(bytes.view());
    expected += 'b';
    expected += expected;
    REQUIRE(bytes.view() == expected);
  }
  CHECK(bytes.take() == expected);
}

} // namespace inline_bytes_test
