// The rows of tests/compatibility/corrections.txt, which exempt responses that
// were wrong in a release.

#pragma once

#include "tests/support/script.hpp"
#include "tests/support/source_dir.hpp"

#include <catch2/catch.hpp>

#include <fstream>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

namespace queen::test {

inline std::string frozen_path(const std::string& name) {
  return source_dir() + "/tests/compatibility/" + name;
}

/// The corrections of one script.
class corrections {
public:
  explicit corrections(std::string script_path)
    : script_path_(std::move(script_path)) {
    std::ifstream file{frozen_path("corrections.txt")};
    REQUIRE(file.good());
    for (std::string text; std::getline(file, text);) {
      std::istringstream fields{text};
      std::string script;
      row parsed;
      if (fields >> script >> parsed.line >> parsed.location &&
          frozen_path(script) == script_path_)
        rows_.push_back(parsed);
    }
  }

  /// Fails the test for each change that no correction covers.
  void check_covered(const std::string& line,
                     const std::vector<mismatch>& changes) {
    for (auto& change : changes) {
      bool is_covered = false;
      for (auto& each : rows_)
        if (each.line == line && change.location.starts_with(each.location))
          is_covered = each.is_used = true;
      if (!is_covered)
        FAIL_CHECK(script_path_ << " " << line << " " << change.location << ": "
                                << change.description.substr(0, 600));
    }
  }

  /// Keeps the list from going stale.
  void check_all_used() const {
    for (auto& each : rows_) {
      INFO("correction " << script_path_ << " " << each.line << " "
                         << each.location);
      CHECK(each.is_used);
    }
  }

private:
  struct row {
    std::string line, location;
    bool is_used = false;
  };

  std::string script_path_;
  std::vector<row> rows_;
};

} // namespace queen::test
