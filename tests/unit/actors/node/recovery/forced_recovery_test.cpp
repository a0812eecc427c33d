// What a start with QUEEN_RAFT_RECOVER does to the memberships in the log, and
// which gaps in key versions it records as due.

#include "actors/domain/due_gap.hpp"
#include "actors/node/recovery/forced_recovery.hpp"
#include "tests/support/domain_samples.hpp"
#include "tests/support/memory_store.hpp"
#include "tests/support/simulated_disk.hpp"
#include "tests/unit/actors/replication/raft/single_voter.hpp"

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
  std::multiset<raft::term_t>
  due_terms(const std::vector<domain::skip_versions>& logged = {}) {
    std::vector<raft::restored> groups(1);
    auto& log = groups[0].entries;
    log.push_back({2, 1, raft::entry_kind::noop, nullptr});
    for (const auto& gap : logged)
      log.push_back({2, log.size() + 1, raft::entry_kind::command,
                     std::make_shared<const std::string>(
                       domain::encode(domain::log_entry{1, {}, {gap}, 10}))});
    REQUIRE(adopt_recovered_identity(*format(), {{*store, state}}, groups));
    std::multiset<raft::term_t> out;
    for (const auto& due : domain::due_gaps(*store))
      out.insert(due.last_term);
    return out;
  }
};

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

TEST_CASE("a rebuilt store owes a gap unless the log has its recovery's") {
  using gaps = std::vector<domain::skip_versions>;
  const domain::skip_versions earlier{9, samples::id(6)};
  const domain::skip_versions own{9, samples::id(7)};
  const auto [logged, due] = GENERATE_COPY(
    table<gaps, term_set>({{gaps{}, term_set{2}},
                           {gaps{earlier}, term_set{2}},
                           {gaps{earlier, own}, term_set{}},
                           {gaps{domain::skip_versions{9}}, term_set{2}}}));
  survivor node;
  REQUIRE(node.format()->record_recovery(to_string(own.cluster), "earlier"));
  CHECK(node.due_terms(logged) == due);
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
