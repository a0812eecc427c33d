#include "net/daemon/open_files.hpp"

#include <catch2/catch.hpp>

namespace open_files_test {

using queen::net::share_open_files;

TEST_CASE("stores and connections fit into a sufficient limit of open files") {
  const uint64_t groups = GENERATE(1U, 3U, 64U);
  const auto limit =
    share_open_files(0, groups).limit_needed * GENERATE(1U, 3U, 1000U);
  const auto shares = share_open_files(limit, groups);
  CHECK(shares.per_store >= 64);
  CHECK(shares.connections + groups * static_cast<uint64_t>(shares.per_store) <
        limit);
}

TEST_CASE("a store's open files are bounded under any limit") {
  CHECK(share_open_files(16, 64).per_store == 20);
  CHECK(share_open_files(UINT64_MAX, 1).per_store == 512);
}

} // namespace open_files_test
