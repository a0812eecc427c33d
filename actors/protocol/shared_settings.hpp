// The settings that must be equal on all nodes, and who is right when they are
// not. Nodes announce them to each other. Pure.

#pragma once

#include "actors/protocol/tenant_placement.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace queen::actors {

struct shared_settings {
  tenant_placement placement{1, {}};
  bool tenancy_header = false;
  std::string tenant_claim = {}; // empty: tokens name no tenant
  /// Limits and defaults that the operator has changed, as `NAME=value`. A
  /// difference is only logged, so that they can change one node at a time.
  std::vector<std::string> policies = {};

  bool operator==(const shared_settings&) const = default;
};

std::string encode(const shared_settings& settings);
/// Empty if the node's version announces none.
std::optional<shared_settings> decode_shared_settings(std::string_view bytes);

/// The names of the settings that differ, in alphabetical order.
std::vector<std::string> differing_settings(const shared_settings& left,
                                            const shared_settings& right);

/// The settings of a Raft group's voters. Versions that announce none are not
/// counted.
struct voter_settings {
  std::vector<const shared_settings*> known;
  size_t unheard = 0;

  /// Whether a majority places the tenant in the group, or no voter is known to
  /// place it elsewhere.
  bool agree_on(const domain::uuid& tenant, uint32_t group) const;
  /// Whether a majority places the tenant elsewhere.
  bool contradict(const domain::uuid& tenant, uint32_t group) const;
  /// The name of a majority's setting without which `node` would give requests
  /// the wrong tenant or Raft group; empty if there is none. A node that is the
  /// first to tell tenants apart lacks nothing.
  std::string_view lacked_by(const shared_settings& node) const;
};

} // namespace queen::actors
