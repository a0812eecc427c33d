// The rules of `queenctl server check`, as pure functions over a node's
// responses or a settings file.

#pragma once

#include "net/sdk/cpp/json.hpp"

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace queen::ctl {

struct check_result {
  enum class severity : uint8_t { ok, warning, error } level = severity::ok;
  std::string subject; // "disk"
  std::string message;
  std::string suggestion; // empty if no action is needed
};

struct node_facts {
  std::string server;
  std::string connection_error;         // empty if the node responded
  std::optional<client::json> health;   // GET /health
  std::optional<client::json> members;  // GET /api/v1/raft/members
  std::optional<client::json> identity; // GET /auth/me
  std::optional<client::json> alerts;   // GET /api/v1/needs
  /// Positive if the node's clock is ahead of the local one.
  std::optional<double> clock_skew_s;
  bool loopback = false; // the address is a loopback address
  bool tls = false;
};

std::vector<check_result> check_node(const node_facts& facts);
using settings_validator = std::function<std::vector<check_result>(
  const std::map<std::string, std::string>& variables)>;
/// Checks a file of NAME=value lines, as read by systemd and containers.
std::vector<check_result>
check_settings(const std::string& text,
               const settings_validator& validate = {});

} // namespace queen::ctl
