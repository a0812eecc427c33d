// What follows from the format levels that other nodes have announced, or not.

#include "actors/group/format_agreement.hpp"

#include <catch2/catch.hpp>

using namespace queen;
using namespace queen::actors;

namespace {

const raft::members three_members{{1, {}}, {2, {}}, {3, {}}};

announcement reading(uint32_t level, uint32_t hold = 0) {
  return {level, hold, {}, ""};
}

} // namespace

TEST_CASE("a peer whose level is not known is no version conflict") {
  format_agreement formats{1, reading(7)};
  formats.know(0, three_members);
  CHECK(formats.read_by(2, first_level));
  CHECK(formats.read_by(2, 4).reason().code == errc::timeout);
  formats.heard(2, reading(7));
  CHECK(formats.read_by(2, 4));
  formats.reconnected(2);
  CHECK(formats.read_by(2, 4).reason().code == errc::timeout);
  CHECK(formats.read_by_members(0, 4).reason().code == errc::timeout);
  formats.heard(3, reading(3));
  CHECK(formats.read_by_members(0, 4).reason().code == errc::cluster_version);
}

TEST_CASE("founders agree on the highest level that all read and none holds") {
  format_agreement formats{1, reading(7)};
  formats.heard(2, reading(7));
  CHECK_FALSE(formats.common_level(three_members));
  formats.heard(3, reading(6));
  CHECK(formats.common_level(three_members) == 6);
  formats.heard(2, reading(7, 3));
  CHECK(formats.common_level(three_members) == 3);
}
