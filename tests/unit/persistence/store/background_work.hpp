// Helpers that observe RocksDB's background threads.

#pragma once

#include "tests/support/eventually.hpp"

#include <catch2/catch.hpp>

#include <fstream>

namespace store_test {

/// This process's I/O so far: "rchar:" for reads, "wchar:" for writes.
inline uint64_t io_bytes(std::string_view counter) {
  std::ifstream io{"/proc/self/io"};
  std::string name;
  uint64_t bytes = 0;
  while (io && name != counter)
    io >> name >> bytes;
  REQUIRE(name == counter);
  return bytes;
}

using queen::test::eventually;

} // namespace store_test
