#include "actors/protocol/shared_settings.hpp"

#include "actors/domain/field_codec.hpp"

#include <algorithm>
#include <set>

namespace queen::actors {

namespace {

struct tenant_pin {
  domain::uuid tenant;
  uint32_t group = 0;
};

template <class Codec>
void describe(Codec& field, tenant_pin& pin) {
  field(pin.tenant);
  field(pin.group);
}

template <class Predicate>
bool holds_for_majority(const voter_settings& voters, Predicate holds) {
  const auto count =
    std::count_if(voters.known.begin(), voters.known.end(), holds);
  return 2 * static_cast<size_t>(count) > voters.known.size() + voters.unheard;
}

} // namespace

std::string encode(const shared_settings& settings) {
  std::vector<tenant_pin> pins;
  pins.reserve(settings.placement.pinned().size());
  for (const auto& [tenant, group] : settings.placement.pinned())
    pins.push_back({tenant, group});
  domain::field_writer out;
  out(settings.placement.groups());
  out(pins);
  out(settings.tenancy_header);
  out(settings.tenant_claim);
  out(settings.policies);
  return out.done();
}

std::optional<shared_settings> decode_shared_settings(std::string_view bytes) {
  domain::field_reader in{bytes};
  shared_settings settings;
  uint32_t groups = 0;
  std::vector<tenant_pin> pins;
  in(groups);
  in(pins);
  in(settings.tenancy_header);
  in(settings.tenant_claim);
  in(settings.policies);
  if (!in.good() || groups == 0)
    return std::nullopt;
  tenant_placement::pinned_tenants pinned;
  for (const auto& [tenant, group] : pins)
    pinned[tenant] = group;
  settings.placement = {groups, std::move(pinned)};
  return settings;
}

std::vector<std::string> differing_settings(const shared_settings& left,
                                            const shared_settings& right) {
  std::set<std::string> names;
  if (left.placement.groups() != right.placement.groups())
    names.emplace("QUEEN_RAFT_GROUPS");
  if (left.placement.pinned() != right.placement.pinned())
    names.emplace("QUEEN_TENANT_GROUPS");
  if (left.tenancy_header != right.tenancy_header)
    names.emplace("QUEEN_TENANCY_HEADER");
  if (left.tenant_claim != right.tenant_claim)
    names.emplace("JWT_TENANT_CLAIM");
  const auto add_missing = [&](const auto& lines, const auto& others) {
    for (const auto& line : lines)
      if (!std::ranges::contains(others, line))
        names.insert(line.substr(0, line.find('=')));
  };
  add_missing(left.policies, right.policies);
  add_missing(right.policies, left.policies);
  return {names.begin(), names.end()};
}

bool voter_settings::agree_on(const domain::uuid& tenant,
                              uint32_t group) const {
  const auto agrees = [&](const auto* voter) {
    return voter->placement.group_of(tenant) == group;
  };
  return std::all_of(known.begin(), known.end(), agrees) ||
         holds_for_majority(*this, agrees);
}

bool voter_settings::contradict(const domain::uuid& tenant,
                                uint32_t group) const {
  return holds_for_majority(*this, [&](const auto* voter) {
    return voter->placement.group_of(tenant) != group;
  });
}

std::string_view voter_settings::lacked_by(const shared_settings& node) const {
  if (holds_for_majority(*this, [&](const auto* voter) {
        return voter->placement.groups() != node.placement.groups();
      }))
    return "QUEEN_RAFT_GROUPS";
  // The claim takes precedence over the header.
  if (!node.tenant_claim.empty())
    return {};
  if (holds_for_majority(
        *this, [](const auto* voter) { return !voter->tenant_claim.empty(); }))
    return "JWT_TENANT_CLAIM";
  if (!node.tenancy_header && holds_for_majority(*this, [](const auto* voter) {
        return voter->tenancy_header;
      }))
    return "QUEEN_TENANCY_HEADER";
  return {};
}

} // namespace queen::actors
