// The config file: named brokers and the sources of their tokens.

#pragma once

#include <string>
#include <vector>

namespace queen::ctl {

struct context {
  std::string name;
  std::string server;
  /// "", "env", "keychain://<id>", "file:///<path>" or "literal:<token>".
  std::string token_ref;
  bool insecure = false;
  std::string ca_cert = {}; // an absolute path
};

struct config_file {
  std::string path;
  std::string current;
  std::vector<context> contexts;

  /// Returns an empty config if the file does not exist. Throws `command_error`
  /// if it cannot be read.
  static config_file read(const std::string& path);
  /// Replaces the file atomically, with mode 0600.
  void write() const;

  const context* find(const std::string& name) const;
  context& find_or_create(const std::string& name);
};

/// Resolves a token reference. `from_environment` is $QUEEN_TOKEN.
std::string read_token(const std::string& reference,
                       const std::string& from_environment);
/// Whether the reference names a file, whose token may be replaced.
bool is_token_file(const std::string& reference);
/// Stores the token in the referenced file or keychain entry. Does nothing for
/// other kinds of reference.
void store_token(const std::string& reference, const std::string& token);
void delete_token(const std::string& reference);

} // namespace queen::ctl
