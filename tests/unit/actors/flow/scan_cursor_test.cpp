// The position of a scan for partitions that are not in memory.

#include "actors/flow/scan_cursor.hpp"

#include <catch2/catch.hpp>

namespace scan_cursor_test {

using queen::actors::scan_cursor;

TEST_CASE("scan cursor: a pass starts at the lowest included position") {
  scan_cursor<int> cursor;
  CHECK(cursor.done());
  for (int position : {7, 3, 9})
    cursor.include(position);
  CHECK(cursor.from() == 3);
  cursor.advance(5);
  cursor.include(8); // this pass will reach it
  cursor.advance(std::nullopt);
  CHECK(cursor.done());
}

TEST_CASE("scan cursor: a position behind the scan waits for the next pass") {
  scan_cursor<int> cursor;
  cursor.include(1);
  cursor.advance(10);
  cursor.include(4);
  cursor.include(6);
  CHECK(cursor.from() == 10);
  cursor.advance(std::nullopt);
  CHECK(cursor.from() == 4);
  cursor.advance(std::nullopt);
  CHECK(cursor.done());
}

} // namespace scan_cursor_test
