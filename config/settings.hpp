// The node's settings: read once at boot from the variables that the main
// function passes in, never from the process's environment directly.
// settings.def declares them.

#pragma once

#include "config/error.hpp"

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace queen::config {

using environment = std::map<std::string, std::string>;

struct settings {
#define NUMBER(member, name, usual, least, most, meaning)                      \
  uint64_t member = usual;
#define TEXT(member, name, usual, meaning) std::string member = usual;
#define FORM(member, name, usual, form, meaning) std::string member = usual;
#define SECRET(member, name, meaning) std::string member;
#define FLAG(member, name, usual, meaning) bool member = usual;
#define CHOICE(member, name, usual, choices, meaning)                          \
  std::string member = usual;
#include "config/settings.def"
#undef NUMBER
#undef TEXT
#undef FORM
#undef SECRET
#undef FLAG
#undef CHOICE

  /// Any source of keys turns tokens on.
  bool requires_tokens() const {
    return !jwt_secret.empty() || !jwt_secret_accepted.empty() ||
           !jwt_public_key.empty() || has_key_set();
  }
  bool has_key_set() const {
    return !jwt_jwks_url.empty() || !jwt_jwks_file.empty();
  }

  /// What a boot should tell its operator, such as an unknown QUEEN_* name.
  std::vector<std::string> warnings;
  /// Why the data directory's name can hardly be meant. A new one of that name
  /// should not be made: the data would seem to be lost. Empty: it is fine.
  std::string odd_directory;
};

/// Errors: bad_setting, naming the variable and what it may be.
result<settings> read_settings(const environment& variables);

/// One line a setting, `NAME=value`; a secret shows only that it is set.
std::vector<std::string> effective(const settings& what);

/// What a node answers that is started with arguments: what they ask for, and
/// the exit status.
struct command_line_response {
  std::string text;
  int status = 0;
};
command_line_response
respond_to_arguments(const std::vector<std::string>& arguments);

/// What `--help` prints.
std::string settings_help();
/// docs/configuration.md.
std::string settings_page();

} // namespace queen::config
