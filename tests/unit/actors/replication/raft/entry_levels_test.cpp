#include "actors/replication/raft/entry_levels.hpp"
#include "tests/unit/actors/replication/raft/single_voter.hpp"

#include <catch2/catch.hpp>

namespace entry_levels_test {

using namespace queen;
using namespace queen::actors;

namespace {

/// The leader of a Raft group whose other member supports `peer_level`.
struct leader {
  explicit leader(uint32_t peer_level, uint32_t group = 0)
    : levels(group, status, formats) {
    formats->set_members(group, {{1, {}}, {2, {}}});
    formats->on_announcement(2, {peer_level, 0, {}, ""});
  }

  test::fixed_environment env;
  std::shared_ptr<group_status> status = std::make_shared<group_status>();
  std::shared_ptr<format_agreement> formats =
    std::make_shared<format_agreement>(1,
                                       announcement{newest_level, 0, {}, ""});
  entry_levels levels;
};

domain::log_entry old() {
  return {1, {}, {domain::end_lease{}}};
}
domain::log_entry needs_two() {
  return {1, {}, {domain::name_cluster{}}};
}

raft::entry logged(std::shared_ptr<const std::string> bytes) {
  return {1, 1, raft::entry_kind::command, std::move(bytes)};
}

} // namespace

TEST_CASE("entries are written at the group's level until one needs more") {
  leader node{2};
  auto first = old();
  CHECK(level_of(logged(*node.levels.encode(first, node.env))) == 1);
  auto second = needs_two();
  auto bytes = *node.levels.encode(second, node.env);
  CHECK(level_of(logged(bytes)) == 2);
  // The level rises only on commit, because the next leader may not have the
  // entry.
  CHECK(level_of(logged(*node.levels.encode(first, node.env))) == 1);
  node.levels.advance_to(level_of(logged(bytes)));
  CHECK(level_of(logged(*node.levels.encode(first, node.env))) == 2);
  node.levels.advance_to(1);
  CHECK(node.status->level == 2);
}

TEST_CASE("an entry that a member cannot read is not written") {
  leader node{1};
  auto entry = needs_two();
  CHECK(node.levels.encode(entry, node.env).reason().code ==
        errc::cluster_version);
  auto other = old();
  CHECK(node.levels.encode(other, node.env));
}

TEST_CASE("the entry that raises group 0 names the cluster") {
  auto raised = [](uint32_t group) {
    leader node{2, group};
    domain::log_entry entry{1, {}, {}, 2}; // asked for by an operator
    REQUIRE(node.levels.encode(entry, node.env));
    return entry.effects;
  };
  auto effects = raised(0);
  REQUIRE(effects.size() == 1);
  CHECK_FALSE(std::get<domain::name_cluster>(effects[0]).id.nil());
  CHECK(raised(1).empty());
}

TEST_CASE("naming the cluster leaves the entry of its readers unchanged") {
  leader node{2};
  const auto shared = std::make_shared<domain::log_entry>(old());
  auto proposed = shared;
  REQUIRE(node.levels.encode(proposed, node.env));
  CHECK(proposed == shared);
  shared->level = 2;
  REQUIRE(node.levels.encode(proposed, node.env));
  CHECK(shared->effects.size() == 1);
  CHECK(proposed->effects.size() == 2);
}

TEST_CASE("entries of a newer level are rejected before they are written") {
  auto later = std::make_shared<const std::string>(1, char(newest_level + 1));
  raft::append_request request;
  request.entries = {{1, 1, raft::entry_kind::noop, nullptr}};
  CHECK(check_levels({2, 1, request}));
  request.entries.push_back(logged(later));
  auto checked = check_levels({2, 1, request});
  REQUIRE_FALSE(checked);
  CHECK(checked.reason().code == errc::format_newer);
  CHECK(check_levels({2, 1, raft::timeout_now{}}));
}

} // namespace entry_levels_test
