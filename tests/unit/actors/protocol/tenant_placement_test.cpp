#include "actors/protocol/tenant_placement.hpp"

#include <catch2/catch.hpp>

#include <array>

namespace tenant_placement_test {

using namespace queen;

TEST_CASE("tenants spread over all Raft groups unless they are pinned") {
  domain::uuid pinned;
  pinned.bytes[15] = 7;
  const actors::tenant_placement hashed{3, {}};
  const auto other_group = (hashed.group_of(pinned) + 1) % 3;
  const actors::tenant_placement placement{3, {{pinned, other_group}}};
  CHECK(placement.group_of(pinned) == other_group);

  std::array<int, 3> tenants{};
  for (int number = 8; number < 248; ++number) {
    domain::uuid tenant;
    tenant.bytes[15] = static_cast<uint8_t>(number);
    CHECK(placement.group_of(tenant) == hashed.group_of(tenant));
    ++tenants.at(placement.group_of(tenant));
  }
  for (const int count : tenants)
    CHECK(count > 50);
}

} // namespace tenant_placement_test
