#include "actors/node/backup/backup_space.hpp"

#include <catch2/catch.hpp>

namespace backup_space_test {

using namespace queen::actors;

TEST_CASE("a backup never takes the data disk to its limit") {
  CHECK(may_keep_checkpoints({80, 20}, {84, 16}, 85));
  CHECK_FALSE(may_keep_checkpoints({80, 20}, {85, 15}, 85));
}

TEST_CASE("beyond the limit a backup may use half of the free space") {
  CHECK(may_keep_checkpoints({90, 10}, {95, 5}, 85));
  CHECK_FALSE(may_keep_checkpoints({90, 10}, {96, 4}, 85));
}

TEST_CASE("a backup does not start a flush that may not fit") {
  CHECK(has_space_to_flush({1 << 30, 20 << 20}, 10 << 20));
  CHECK_FALSE(has_space_to_flush({1 << 30, 20 << 20}, 19 << 20));
}

} // namespace backup_space_test
