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

raft::entry logged(std::shared_ptr<const std::string> bytes) {
  return {1, 1, raft::entry_kind::command, std::move(bytes)};
}

} // namespace

TEST_CASE("entries are written at the group's level until a raise commits") {
  leader node{newest_level};
  node.levels.advance_to(serving_level);
  const auto next_level = [&] {
    auto entry = old();
    return level_of(logged(*node.levels.encode(entry, node.env)));
  };
  CHECK(next_level() == serving_level);
  domain::log_entry raise{1, {}, {}, newest_level};
  CHECK(level_of(logged(*node.levels.encode(raise, node.env))) == newest_level);
  // The next leader may not have that entry.
  CHECK(next_level() == serving_level);
  node.levels.advance_to(newest_level);
  node.levels.advance_to(serving_level);
  CHECK(next_level() == newest_level);
}

TEST_CASE("an operator's raise needs every member") {
  leader node{serving_level};
  node.levels.advance_to(serving_level);
  domain::log_entry raise{1, {}, {}, newest_level};
  CHECK(node.levels.encode(raise, node.env).reason().code ==
        errc::cluster_version);
}

TEST_CASE("no entry raises the level by its contents") {
  leader node{newest_level};
  domain::log_entry entry{1, {}, {domain::name_cluster{}}};
  CHECK(node.levels.encode(entry, node.env).reason().code == errc::internal);
}

TEST_CASE("the first raise needs no other member, and names a new cluster") {
  const auto [group, level, names] = GENERATE(
    table<uint32_t, int, bool>({{0, 1, true}, {0, 2, false}, {1, 1, false}}));
  leader node{first_level, group};
  node.levels.advance_to(static_cast<format_level>(level));
  const auto entry = *domain::decode_entry(
    node.levels.encode_first_raise(serving_level, node.env));
  CHECK(entry.level == serving_level);
  CHECK(entry.effects.size() == (names ? 1 : 0));
  CHECK(node.levels.current() == serving_level);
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
