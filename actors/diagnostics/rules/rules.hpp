// Diagnostic rules: pure functions that turn facts into ranked findings, each
// with an explanation and suggested actions. docs/api/operators.md lists them.

#pragma once

#include "actors/diagnostics/rules/facts.hpp"

#include <span>

namespace queen::actors::diagnostics {

enum class finding_level : uint8_t {
  critical, // messages are stuck, or one more failure stops the cluster
  warning,  // needs attention today
  info
};
std::string_view wire_name(finding_level);

/// An API request that helps to investigate or fix a finding.
struct action {
  std::string text;
  std::string_view method;
  std::string path;
  std::string body = {}; // JSON; empty: none
  /// The arguments of queenctl, if they do not follow from the route.
  std::vector<std::string> command = {};
  std::string_view flag = {}; // of that command
};

struct finding {
  std::string id; // stable while the cause persists
  std::string_view rule;
  finding_level level = finding_level::info;
  domain::time_us since = 0; // 0: not known
  std::string queue, group, partition, workflow, outbox;
  uint64_t node = 0;
  uint64_t count = 0; // messages, or whatever the rule counts
  std::string title, explanation;
  std::vector<action> actions;
};

struct rule {
  std::string_view name;
  finding_level level;
  std::string_view threshold, reason;
  void (*find)(const facts& input, std::vector<finding>& out);
  bool cluster_wide = false; // examines nodes rather than a tenant's data
  /// Whether the node uses the feature that the rule examines; null: always.
  bool (*applies)(const node_facts& node) = nullptr;
  /// The same for a feature of the tenant.
  bool (*applies_to_tenant)(const facts& input) = nullptr;
};
std::span<const rule> rules();

/// Returns one finding per cause, the most severe first.
std::vector<finding> evaluate(const facts& input);

/// Explains why a consumer group is stalled or lagging.
std::string explain_lag(const group_facts& group);

} // namespace queen::actors::diagnostics
