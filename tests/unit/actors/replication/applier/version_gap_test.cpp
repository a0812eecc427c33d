#include "actors/domain/due_gap.hpp"
#include "actors/kv/kv_state.hpp"
#include "actors/replication/applier/applier_state.hpp"
#include "tests/support/domain_samples.hpp"
#include "tests/support/memory_store.hpp"
#include "tests/support/simulated_disk.hpp"

#include <catch2/catch.hpp>

namespace version_gap_test {

using namespace queen;
using namespace queen::domain;

namespace {

struct applied_group {
  void apply(const effect& change) {
    REQUIRE(state.apply(++index, 1, {1, {}, {change}, 7}));
    REQUIRE(state.commit());
  }

  persistence::simulated_disk disk;
  std::unique_ptr<persistence::store> store =
    std::move(*persistence::open_memory_store(
      std::make_shared<persistence::memory_volume>(&disk), "group-0"));
  actors::applier_state state{*store};
  uint64_t index = 0;
};

} // namespace

TEST_CASE("a gap in versions covers every tenant, whatever the clock showed") {
  applied_group group;
  const auto known = samples::id(1), unknown = samples::id(2);
  group.apply(put_kv{known, "n", "k", slice::own("1"), 5});
  const version_t from = 1'700'000'000'000'000;
  group.apply(skip_versions{from});
  CHECK(actors::stored_version(*group.store, known) == from);
  CHECK(actors::stored_version(*group.store, unknown) == from);
  group.apply(skip_versions{from - 1});
  CHECK(actors::stored_version(*group.store, known) == from + 1'000'000'000);
}

TEST_CASE("the gap of an earlier recovery does not count for a later one") {
  const due_gap due{samples::id(2), 4};
  const auto [term, cluster, stays_due] =
    GENERATE_COPY(table<uint64_t, uuid, bool>({{4, uuid{}, true},
                                               {4, due.cluster, true},
                                               {5, samples::id(1), true},
                                               {5, uuid{}, false},
                                               {5, due.cluster, false}}));
  applied_group group;
  auto batch = group.store->new_batch();
  batch->put(due.key(), encode_number(due.last_term));
  REQUIRE(group.store->write(*batch));
  REQUIRE(group.state.apply(1, term, {1, {}, {skip_versions{9, cluster}}, 10}));
  REQUIRE(group.state.commit());
  CHECK(due_gaps(*group.store).empty() != stays_due);
}

TEST_CASE("a gap that names no cluster counts for one recovery") {
  std::vector<due_gap> due{{samples::id(1), 4}, {samples::id(2), 3}};
  REQUIRE(take_left_gap(due, 5, skip_versions{9}));
  REQUIRE(due.size() == 1);
  CHECK(due[0].last_term == 4);
}

TEST_CASE("a recorded clock lag survives a restart") {
  applied_group group;
  group.apply(record_clock_lag{20'000'000});
  actors::applier_state restarted{*group.store};
  REQUIRE(restarted.load());
  CHECK(restarted.clock_lag_us() == 20'000'000);
}

TEST_CASE("the bytes of a version gap and of a clock lag") {
  const log_entry entry{0, {}, {record_clock_lag{1}, skip_versions{2}}, 7};
  const auto bytes = samples::hex(encode(entry));
  CHECK(bytes.starts_with("07"));
  CHECK(bytes.ends_with("021e01000000000000001f02"));
}

} // namespace version_gap_test
