#include "actors/domain/due_gap.hpp"
#include "actors/kv/kv_state.hpp"
#include "actors/replication/applier/applier_state.hpp"
#include "actors/replication/raft/leader_entries.hpp"
#include "tests/support/domain_samples.hpp"
#include "tests/support/memory_store.hpp"
#include "tests/support/simulated_disk.hpp"
#include "tests/unit/actors/replication/raft/single_voter.hpp"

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

  void record(const due_gap& due) const {
    auto batch = store->new_batch();
    batch->put(due.key(), encode_number(due.last_term));
    REQUIRE(store->write(*batch));
  }

  persistence::simulated_disk disk;
  std::unique_ptr<persistence::store> store =
    std::move(*persistence::open_memory_store(
      std::make_shared<persistence::memory_volume>(&disk), "group-0"));
  actors::applier_state state{*store};
  uint64_t index = 0;
};

struct leader : test::single_voter {
  explicit leader(format_level level) {
    sync();
    wiring.status->level = level;
  }

  /// Begins a term with these gaps due, and returns the entries that it adds.
  std::vector<log_entry> begin_term(std::vector<due_gap> due) {
    wiring.due_gaps = std::move(due);
    actors::entry_levels levels{0, wiring.status, nullptr};
    const auto& log = wiring.core->log();
    const auto before = log.last_index();
    const auto last = actors::leader_entries{wiring, levels}.begin_term();
    std::vector<log_entry> out;
    for (auto index = before + 1; index <= last; ++index)
      out.push_back(*decode_entry(log.entries().at(index).payload));
    return out;
  }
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
                                               {5, uuid{}, true},
                                               {5, due.cluster, false}}));
  applied_group group;
  group.record(due);
  REQUIRE(group.state.apply(1, term, {1, {}, {skip_versions{9, cluster}}, 10}));
  REQUIRE(group.state.commit());
  CHECK(due_gaps(*group.store).empty() != stays_due);
}

TEST_CASE("a leader of old data raises the level before anything else") {
  const auto level = static_cast<format_level>(GENERATE(2, 7, 9));
  leader node{level};
  const auto proposed = node.begin_term({{samples::id(2), 0}});
  REQUIRE(proposed.size() == 2);
  CHECK(proposed[0].effects.empty());
  CHECK(proposed[0].level == serving_level);
  CHECK(proposed[1].level == serving_level);
  // A later leader finds the raise in its log.
  CHECK(node.begin_term({}).empty());
}

TEST_CASE("a new group and a fork start at the newest level") {
  leader founder{first_level};
  CHECK(founder.begin_term({}).at(0).level == newest_level);
  leader upgraded{serving_level};
  CHECK(upgraded.begin_term({}).empty());
  upgraded.wiring.is_fork = true;
  CHECK(upgraded.begin_term({}).at(0).level == newest_level);
}

TEST_CASE("a gap counts only for its own recovery, at every format level") {
  const due_gap own{samples::id(2), 0}, other{samples::id(1), 0};
  leader node{serving_level};
  // 0.11.0 wrote this entry below level 10.
  log_entry entry{0, own.cluster, {skip_versions{9}}, 9};
  if (GENERATE(false, true))
    entry = node.begin_term({own}).at(0);
  else
    REQUIRE(node.wiring.core->propose(
      std::make_shared<const std::string>(encode(entry))));

  applied_group group;
  group.record(own);
  group.record(other);
  REQUIRE(group.state.apply(1, 1, entry));
  REQUIRE(group.state.commit());
  const auto due = due_gaps(*group.store);
  REQUIRE(due.size() == 1);
  CHECK(due[0].cluster == other.cluster);

  // A later leader finds the gap in its log.
  CHECK(node.begin_term({own}).empty());
  CHECK(node.begin_term({other}).size() == 1);
}

TEST_CASE("the unnamed gap of version 0.10.0 is followed by one more") {
  const due_gap due{samples::id(2), 0};
  leader node{serving_level};
  REQUIRE(node.wiring.core->propose(std::make_shared<const std::string>(
    encode(log_entry{0, {}, {skip_versions{9}}, 9}))));
  CHECK(node.begin_term({due}).size() == 1);
  CHECK(node.begin_term({due}).empty());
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
