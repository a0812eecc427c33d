// When the leases that hold slots are probed.

#include "actors/flow/lease_slots.hpp"

#include <catch2/catch.hpp>

namespace lease_slots_test {

using namespace queen::domain;
using queen::actors::lease_slots;
using partitions = std::vector<partition_id>;

const uuid lease{{1}};

TEST_CASE("lease slots: a due lease is probed once and keeps its slot") {
  lease_slots slots;
  slots.hold(7, lease, 100);
  CHECK(slots.next_probe_at() == 100);
  CHECK(slots.is_certain(99));
  CHECK(slots.take_probes(99).empty());
  CHECK(slots.take_probes(100) == partitions{7});
  CHECK(slots.take_probes(200).empty());
  CHECK(slots.lease_of(7) == lease);
  CHECK_FALSE(slots.is_certain(200));
  slots.release(7);
  CHECK(slots.lease_of(7).nil());
  CHECK(slots.is_certain(200));
}

TEST_CASE("lease slots: an extension makes a probe in flight obsolete") {
  lease_slots slots;
  slots.hold(7, lease, 100);
  slots.take_probes(100);
  slots.hold(7, lease, 300);
  CHECK_FALSE(slots.is_probing(7));
  CHECK(slots.next_probe_at() == 300);
}

TEST_CASE("lease slots: probes beyond the bound wait for a reply") {
  constexpr auto bound = lease_slots::probes_max;
  lease_slots slots;
  for (partition_id id = 1; id <= bound + 2; ++id)
    slots.hold(id, lease, 100);
  CHECK(slots.take_probes(100).size() == bound);
  CHECK(slots.next_probe_at() == 0);
  slots.release(1);
  CHECK(slots.take_probes(100) == partitions{bound + 1});
}

} // namespace lease_slots_test
