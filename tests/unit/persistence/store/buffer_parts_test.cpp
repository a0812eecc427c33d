#include "persistence/store/buffer/read_path.hpp"
#include "persistence/store/buffer/write_buffer.hpp"

#include <catch2/catch.hpp>

namespace buffer_parts_test {

using namespace queen::persistence;
using namespace std::string_view_literals;

TEST_CASE(
  "frozen rows stay readable until released, and newer ones hide them") {
  write_buffer buffer;
  buffer.write({row_change::kind::put, "a1", "old"});
  buffer.write({row_change::kind::put, "a2", "old"});
  buffer.freeze();
  CHECK(buffer.active_bytes() == 0);
  buffer.write({row_change::kind::erase, "a2"});
  CHECK(buffer.find("a1"sv)->value == "old");
  CHECK(buffer.find("a2"sv)->erased);
  CHECK_FALSE(buffer.overlay("a", "b")->at("a2"));
  CHECK(buffer.first_key("a", "b") == "a1");

  auto spare = std::make_unique<row_table>();
  buffer.release_frozen(spare);
  CHECK_FALSE(buffer.find("a1"sv));
  CHECK(buffer.first_key("a", "b") == "a2");
  CHECK_FALSE(buffer.first_key("a", "a2"));
}

TEST_CASE("a read is cached only if no write overlapped it") {
  read_path reads{1 << 16, "a", ""};
  const hashed_key key{"a1"sv};
  const auto ticket = reads.begin_read();
  auto expected = cache_result::unknown;
  SECTION("no write") {
    expected = cache_result::absent;
  }
  SECTION("a drain") {
    reads.begin_drain();
  }
  SECTION("a running bypass") {
    reads.begin_bypass();
  }
  SECTION("a finished bypass") {
    reads.begin_bypass();
    reads.end_bypass();
  }
  reads.finish_read(ticket, key, nullptr);
  row_buffer row;
  CHECK(reads.find(key, row) == expected);
  // Only a row that may exist needs a tombstone.
  CHECK(reads.admit({key, {}, nullptr, true}) ==
        (expected == cache_result::unknown));
}

} // namespace buffer_parts_test
