// One node shared by all test cases of a binary, because starting it takes
// longer than most cases, and helpers for checking queenctl's output.

#pragma once

#include "tests/support/broker.hpp"

#include "tests/client/queenctl_runner.hpp"

#include <catch2/catch.hpp>

#include <sstream>

namespace queen::test {

inline broker& node() {
  static broker instance;
  return instance;
}

inline rapidjson::Document parsed(const std::string& text) {
  rapidjson::Document out;
  out.Parse(text.c_str());
  INFO(text);
  REQUIRE_FALSE(out.HasParseError());
  return out;
}

inline std::vector<std::string> lines(const std::string& text) {
  std::istringstream in{text};
  std::vector<std::string> out;
  for (std::string line; std::getline(in, line);)
    out.push_back(line);
  return out;
}

inline run_result require_success(run_result result) {
  INFO(result.out << result.err);
  REQUIRE(result.code == 0);
  return result;
}

} // namespace queen::test
