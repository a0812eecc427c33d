// What `server check` says about a node: pure, over the answers of its routes.

#pragma once

#include "net/client/json.hpp"

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace queen::ctl {

struct finding {
  enum class state : uint8_t { ok, warning, wrong } how = state::ok;
  std::string subject; // "disk"
  std::string what;
  std::string mend; // "" when there is nothing to do
};

struct facts {
  std::string server;
  std::string unreachable;              // why, "" when it answers
  std::optional<client::json> health;   // GET /health
  std::optional<client::json> members;  // GET /api/v1/raft/members
  std::optional<client::json> identity; // GET /auth/me
  /// By how many seconds the node's clock is ahead of this machine's.
  std::optional<double> clock_ahead;
  bool loopback = false; // nobody else reaches it
  bool tls = false;
};

std::vector<finding> examine(const facts& about);
using settings_validator = std::function<std::vector<finding>(
  const std::map<std::string, std::string>& variables)>;
/// A file of NAME=value lines, as systemd and containers read it.
std::vector<finding> examine_settings(const std::string& text,
                                      const settings_validator& validate = {});

} // namespace queen::ctl
