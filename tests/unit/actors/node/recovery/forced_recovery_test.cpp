// What a start with QUEEN_RAFT_RECOVER does to the memberships in the log, and
// which gaps in key versions it records as due.

#include "actors/domain/due_gap.hpp"
#include "actors/node/directory_layout.hpp"
#include "actors/node/recovery/forced_recovery.hpp"
#include "persistence/log/segment.hpp"
#include "tests/support/domain_samples.hpp"
#include "tests/support/memory_store.hpp"
#include "tests/support/simulated_disk.hpp"
#include "tests/unit/actors/replication/raft/single_voter.hpp"

#include <catch2/catch.hpp>

namespace forced_recovery_test {

using namespace queen;
using namespace queen::actors;
namespace samples = domain::samples;

namespace {

raft::members group_of(const std::vector<raft::node_id>& ids) {
  raft::members out;
  for (const auto id : ids)
    out[id] = {};
  return out;
}

/// A log with a membership in each of these terms. Those after term 4 name
/// `recovered`, and the others five former members.
raft::restored log_of(const std::vector<raft::term_t>& terms,
                      const raft::members& recovered = {}) {
  raft::restored out;
  out.origin = raft::log_origin::shared;
  for (const auto term : terms)
    out.entries.push_back(
      {term, out.entries.size() + 1, raft::entry_kind::members,
       std::make_shared<const std::string>(
         raft::encode(term > 4 ? recovered : group_of({1, 2, 3, 4, 5})))});
  return out;
}

struct survivor {
  persistence::simulated_disk disk;
  test::fixed_environment env;
  std::unique_ptr<persistence::store> store =
    std::move(*persistence::open_memory_store(
      std::make_shared<persistence::memory_volume>(&disk), "group-0"));
  applier_state state{*store};

  survivor() {
    REQUIRE(disk.make_directory("/data"));
    REQUIRE(persistence::directory_format{disk, "/data"}.create(1));
  }

  std::unique_ptr<persistence::directory_format> format() {
    auto out = std::make_unique<persistence::directory_format>(disk, "/data");
    REQUIRE(out->load());
    return out;
  }

  /// Returns the terms of the memberships that remain, or nothing if refused.
  std::optional<std::vector<raft::term_t>> start(const raft::members& forced,
                                                 const raft::restored& log) {
    const auto loaded = format();
    if (!check_not_left_over(forced, *loaded, 0, log, std::nullopt))
      return std::nullopt;
    node_parts parts;
    parts.env = &env;
    std::vector groups{log};
    REQUIRE(force_recovery(forced, parts, *loaded, {{*store, state}}, groups));
    std::vector<raft::term_t> kept;
    for (const auto& entry : groups[0].entries)
      if (entry.kind == raft::entry_kind::members)
        kept.push_back(entry.term);
    return kept;
  }

  /// Finishes a boot, and returns the last terms of the gaps that are due.
  std::multiset<raft::term_t> due_terms() {
    std::vector<raft::restored> groups(1);
    groups[0].entries.push_back({2, 1, raft::entry_kind::noop, nullptr});
    REQUIRE(adopt_recovered_identity(*format(), {{*store, state}}, groups));
    std::multiset<raft::term_t> out;
    for (const auto& due : domain::due_gaps(*store))
      out.insert(due.last_term);
    return out;
  }
};

/// Its store is empty, and its log has a gap of term 2 for `cluster`.
struct rebuilt_survivor : survivor {
  explicit rebuilt_survivor(const domain::uuid& cluster) {
    settings.directory = "/data";
    settings.log.segment_bytes = 4 * persistence::unbuffered_block;
    const auto entry = [](uint64_t index, raft::entry_kind kind,
                          std::string payload) {
      return persistence::log_append{
        .tag = static_cast<uint8_t>(kind),
        .term = 2,
        .index = index,
        .payload = std::make_shared<const std::string>(std::move(payload))};
    };
    const domain::log_entry gap{0, {}, {domain::skip_versions{9, cluster}}, 10};
    const std::vector records{
      entry(1, raft::entry_kind::noop, {}),
      entry(2, raft::entry_kind::command, domain::encode(gap))};
    const auto log = persistence::log::open(
      disk, log_directory(settings.directory), settings.log,
      [](const persistence::log_append&) { return result<void>{}; });
    REQUIRE(log);
    REQUIRE((*log)->append(records));
  }

  bool try_boot() {
    node_parts parts;
    parts.env = &env;
    parts.disk = &disk;
    persistence::directory_format loaded{disk, settings.directory};
    return loaded.load() &&
           recover_log(settings, parts, loaded, {{*store, state}});
  }

  /// Corrupts the second entry of the log, after the store has applied it.
  void lose_applied_tail() {
    state.skip(2, 2);
    REQUIRE(state.commit());
    REQUIRE(store->flush());
    auto& segment = *disk.bytes(log_directory(settings.directory) + "/" +
                                persistence::segment_name(1));
    segment[persistence::segment_header_bytes + persistence::record_bytes(0)] ^=
      1;
  }

  /// Returns the last terms of the gaps that are then due, by cluster id.
  std::map<std::string, raft::term_t> boot() {
    REQUIRE(try_boot());
    std::map<std::string, raft::term_t> out;
    for (const auto& due : domain::due_gaps(*store))
      out[to_string(due.cluster)] = due.last_term;
    return out;
  }

  node_settings settings;
};

using terms_by_cluster = std::map<std::string, raft::term_t>;
using terms = std::vector<raft::term_t>;
using term_set = std::multiset<raft::term_t>;

} // namespace

TEST_CASE("a restart with the setting keeps the recovered membership") {
  const auto forced = GENERATE(group_of({1}), group_of({1, 2}));
  const bool has_joined = GENERATE(false, true);
  // In the second log, a newer survivor's entries have replaced the tail.
  const auto later = GENERATE(terms{1, 3, 3, 3, 6}, terms{1, 6});
  CAPTURE(forced.size(), has_joined, later);
  survivor node;
  CHECK(node.start(forced, log_of({1, 3, 3, 3})) == terms{});
  if (has_joined)
    REQUIRE(node.format()->record_joined(0));
  CHECK(node.start(forced, log_of({1, 3, 3, 3})) == terms{});
  CHECK(node.start(forced, log_of(later, forced)) == terms{6});

  REQUIRE(end_forced_recovery(*node.format()));
  CHECK(node.start(forced, log_of(later, forced)) == terms{});
}

TEST_CASE("an empty node keeps the membership that it has copied") {
  const auto forced = group_of({1, 2});
  survivor node;
  CHECK(node.start(forced, {}) == terms{});
  auto copied = log_of({6}, forced);
  copied.origin =
    GENERATE(raft::log_origin::rejoining, raft::log_origin::shared);
  CHECK(node.start(forced, copied) == terms{6});
}

TEST_CASE("a finished recovery is not repeated with other members") {
  const auto forced = group_of({1, 2}), other = group_of({1, 3});
  survivor node;
  REQUIRE(node.start(forced, log_of({3})));
  REQUIRE(node.format()->record_joined(0));
  CHECK_FALSE(node.start(other, log_of({3})));
  CHECK_FALSE(node.start(other, log_of({3, 6}, forced)));
  CHECK_FALSE(node.start(forced, log_of({3, 6}, other)));
}

TEST_CASE("a stored membership counts once the store has passed the recovery") {
  const auto forced = group_of({1, 2});
  survivor node;
  REQUIRE(node.start(forced, log_of({3})));
  REQUIRE(node.format()->record_joined(0));
  const auto accepts = [&](raft::term_t term, const raft::members& stored) {
    auto log = log_of({});
    log.snapshot_index = 9;
    log.snapshot_term = term;
    return static_cast<bool>(check_not_left_over(forced, *node.format(), 0, log,
                                                 raft::encode(stored)));
  };
  CHECK(accepts(3, group_of({1, 2, 3})));
  CHECK(accepts(6, forced));
  CHECK_FALSE(accepts(6, group_of({1, 2, 3})));
}

TEST_CASE("only a sole member owes another gap when the start is repeated") {
  const auto forced = GENERATE(group_of({1}), group_of({1, 2}));
  survivor node;
  REQUIRE(node.start(forced, log_of({3})));
  CHECK(node.due_terms() == term_set{3});
  REQUIRE(node.start(forced, log_of({3, 6}, forced)));
  CHECK(node.due_terms() == term_set{forced.size() == 1 ? 6U : 3U});
}

TEST_CASE("a withdrawn recovery leaves only the gap that was due before") {
  const auto forced = group_of({1, 2});
  survivor node;
  REQUIRE(node.start(forced, log_of({3})));
  const auto first = node.format()->cluster();
  REQUIRE(end_forced_recovery(*node.format()));
  REQUIRE(node.start(forced, log_of({3, 4})));
  CHECK(node.due_terms() == term_set{3, 4});
  REQUIRE(undo_forced_recovery(*node.format(), first));
  CHECK(node.due_terms() == term_set{3});
}

TEST_CASE("a recovery that never reached the FORMAT file owes no gap") {
  survivor node;
  if (GENERATE(false, true))
    REQUIRE(node.format()->name_cluster(to_string(node.env.new_uuid())));
  auto batch = node.store->new_batch();
  batch->put(domain::due_gap{samples::id(7)}.key(), domain::encode_number(3));
  REQUIRE(node.store->write(*batch));
  CHECK(node.due_terms().empty());
}

TEST_CASE("a rebuilt store owes one gap, even if the log has its cluster's") {
  const auto cluster = samples::id(7);
  rebuilt_survivor node{cluster};
  // The first mark is that of a sole member that has repeated its recovery.
  REQUIRE(node.format()->record_recovery(
    to_string(cluster), GENERATE("with 1 terms 1", "earlier")));
  CHECK(node.boot() == terms_by_cluster{{to_string(cluster), 2}});

  auto batch = node.store->new_batch();
  batch->erase(domain::due_gap{cluster}.key()); // as applying the gap does
  REQUIRE(node.store->write(*batch));
  CHECK(node.boot().empty());
}

TEST_CASE("a rebuilt store owes no gap without a forced recovery") {
  rebuilt_survivor node{samples::id(7)};
  REQUIRE(node.format()->name_cluster(to_string(samples::id(7))));
  CHECK(node.boot().empty());
}

TEST_CASE("a rebuilt store keeps its gap when a later recovery is withdrawn") {
  const auto former = to_string(samples::id(7));
  rebuilt_survivor node{samples::id(6)};
  SECTION("it was rebuilt at the start of that recovery") {
    REQUIRE(node.format()->record_recovery(former, "earlier"));
  }
  SECTION("it was rebuilt after the start of that recovery") {
    REQUIRE(node.format()->record_recovery(to_string(samples::id(8)),
                                           "with 1 2 terms 2", {former, {0}}));
  }
  node.settings.members = group_of({1, 2});
  node.settings.recover_members = true;
  node.boot();
  REQUIRE(undo_forced_recovery(*node.format(), former));
  node.settings.members = group_of({1});
  node.settings.recover_members = false;
  CHECK(node.boot() == terms_by_cluster{{former, 2}});
}

TEST_CASE("a lost tail is never accepted without a new id and a due gap") {
  bool has_finished = false;
  for (uint64_t operations = 0; !has_finished; ++operations) {
    CAPTURE(operations);
    REQUIRE(operations < 100);
    rebuilt_survivor node{samples::id(7)};
    REQUIRE(node.format()->name_cluster(to_string(samples::id(7))));
    node.settings.members = group_of({1});
    node.lose_applied_tail();
    REQUIRE_FALSE(node.try_boot());

    node.settings.recover_members = true;
    node.disk.fail_from(node.disk.operations() + operations);
    has_finished = node.try_boot();

    node.disk.fail_from(UINT64_MAX);
    node.settings.recover_members = false;
    dynamic_cast<persistence::memory_store&>(*node.store).crash();
    if (!node.try_boot()) {
      CHECK_FALSE(has_finished);
      node.settings.recover_members = true;
      REQUIRE(node.try_boot());
      node.settings.recover_members = false;
    }
    const auto cluster = node.format()->cluster();
    CHECK(cluster != to_string(samples::id(7)));
    CHECK(node.boot() == terms_by_cluster{{cluster, 2}});
  }
}

TEST_CASE("accepting a lost tail does not repeat an earlier recovery") {
  const auto former = to_string(samples::id(7));
  rebuilt_survivor node{samples::id(7)};
  REQUIRE(node.format()->record_recovery(former, "with 1 terms 1"));
  node.settings.members = group_of({1});
  node.lose_applied_tail();
  for (const bool has_setting : {true, false}) {
    node.settings.recover_members = has_setting;
    REQUIRE_FALSE(node.try_boot());
  }

  node.settings.members = GENERATE(group_of({1}), group_of({1, 2}));
  node.settings.recover_members = true;
  REQUIRE(node.try_boot());
  CHECK(node.format()->cluster() != former);
}

TEST_CASE("survivors without a leader keep their id over failed starts") {
  std::set<std::string> identities;
  bool has_finished = false;
  for (uint64_t operations = 0; !has_finished; ++operations) {
    CAPTURE(operations);
    REQUIRE(operations < 100);
    rebuilt_survivor node{samples::id(7)};
    REQUIRE(node.format()->name_cluster(to_string(samples::id(7))));
    node.state.put_members(1, 2, raft::encode(group_of({1})));
    node.lose_applied_tail();
    const auto start = [&](bool has_setting) {
      dynamic_cast<persistence::memory_store&>(*node.store).crash();
      node.settings.members = has_setting ? group_of({1, 2}) : group_of({1});
      node.settings.recover_members = has_setting;
      return node.try_boot();
    };
    node.disk.fail_from(node.disk.operations() + operations);
    has_finished = start(true);
    node.disk.fail_from(UINT64_MAX);
    // If it is not refused, the failed start had already repaired the log.
    if (!has_finished && start(false))
      continue;
    REQUIRE(start(true));
    identities.insert(node.format()->cluster());
  }
  CHECK(identities.size() == 1);
}

TEST_CASE("a refused start without the setting allows a new recovery") {
  const auto former = to_string(samples::id(7));
  rebuilt_survivor node{samples::id(7)};
  REQUIRE(node.format()->record_recovery(former, "with 1 terms 1"));
  // The recovered node has since added two voters, which are now lost.
  node.state.put_members(1, 2, raft::encode(group_of({1, 2, 3})));
  REQUIRE(node.state.commit());
  node.settings.members = group_of({1});
  for (const bool has_setting : {true, false}) {
    node.settings.recover_members = has_setting;
    REQUIRE_FALSE(node.try_boot());
  }
  node.settings.recover_members = true;
  REQUIRE(node.try_boot());
  CHECK(node.format()->cluster() != former);
}

TEST_CASE(
  "a new member of a recovered cluster needs a snapshot of each group") {
  survivor first, second;
  REQUIRE(
    first.format()->record_recovery(to_string(samples::id(7)), "earlier"));
  std::vector<raft::restored> groups(2);
  for (auto& core : groups)
    core.entries.push_back({2, 1, raft::entry_kind::noop, nullptr});
  REQUIRE(adopt_recovered_identity(
    *first.format(),
    {{*first.store, first.state}, {*second.store, second.state}}, groups));
  for (const auto& core : groups)
    CHECK(core.snapshot_index == 1);
}

TEST_CASE("a recovery that 0.10.0 started continues without recorded terms") {
  const auto forced = group_of({1, 2});
  survivor node;
  REQUIRE(node.format()->record_recovery(to_string(node.env.new_uuid()),
                                         "with 1 2", {"former", {0}}));
  CHECK(node.start(forced, log_of({3})) == terms{});
  CHECK(node.due_terms() == term_set{3});
  REQUIRE(node.format()->record_joined(0));
  CHECK(node.start(forced, log_of({3, 6}, forced)) == terms{3, 6});
}

} // namespace forced_recovery_test
