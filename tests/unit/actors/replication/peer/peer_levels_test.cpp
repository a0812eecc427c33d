// Decisions that depend on the format levels which peers have announced.

#include "actors/protocol/format_agreement.hpp"

#include <catch2/catch.hpp>

namespace peer_levels_test {

using namespace queen;
using namespace queen::actors;

namespace {

const raft::members three_members{{1, {}}, {2, {}}, {3, {}}};

announcement reading(uint32_t level, uint32_t hold = 0) {
  return {level, hold, {}, ""};
}

} // namespace

TEST_CASE("an unknown peer level is not a version conflict") {
  format_agreement formats{1, reading(7)};
  formats.set_members(0, three_members);
  CHECK(formats.check_node(2, first_level));
  CHECK(formats.check_node(2, 4).reason().code == errc::timeout);
  formats.on_announcement(2, reading(7));
  CHECK(formats.check_node(2, 4));
  formats.on_reconnect(2);
  CHECK(formats.check_node(2, 4).reason().code == errc::timeout);
  CHECK(formats.check_members(0, 4).reason().code == errc::timeout);
  formats.on_announcement(3, reading(3));
  CHECK(formats.check_members(0, 4).reason().code == errc::cluster_version);
}

TEST_CASE("founders agree on the highest level that all read") {
  format_agreement formats{1, reading(newest_level)};
  formats.on_announcement(2, reading(newest_level));
  formats.on_announcement(4, reading(serving_level));
  CHECK(formats.founding_level(three_members) == newest_level);
  formats.on_announcement(3, reading(serving_level));
  formats.on_reconnect(3);
  CHECK(formats.founding_level(three_members) == serving_level);
}

TEST_CASE("an older member counts only while it is connected") {
  const auto [level, hold, advice] =
    GENERATE(table<uint32_t, uint32_t, std::string>(
      {{1, 0, "upgrade through 0.11.0, or stop all nodes"},
       {9, 0, "upgrade through 0.11.0, or stop all nodes"},
       {10, 9, "remove QUEEN_FORMAT_HOLD"}}));
  format_agreement formats{1, reading(newest_level)};
  formats.set_members(0, three_members);
  formats.on_announcement(3, reading(serving_level, serving_level));
  formats.on_announcement(4, reading(level, hold));
  CHECK_FALSE(formats.describe_older_member());
  formats.on_announcement(2, reading(level, hold));
  formats.on_reconnect(2);
  CHECK(formats.describe_older_member().value().contains(advice));
  formats.on_disconnect(2);
  CHECK_FALSE(formats.describe_older_member());
  CHECK(formats.member_below(newest_level) == 3);
  CHECK_FALSE(formats.member_below(serving_level));
}

TEST_CASE("an operator's raise waits for a member that is not connected") {
  format_agreement formats{1, reading(newest_level)};
  formats.set_members(0, three_members);
  formats.on_announcement(2, reading(newest_level));
  formats.on_announcement(3, reading(newest_level));
  CHECK(formats.check_members(0, newest_level));
  formats.on_disconnect(3);
  CHECK(formats.check_members(0, newest_level).reason().code == errc::timeout);
}

} // namespace peer_levels_test
