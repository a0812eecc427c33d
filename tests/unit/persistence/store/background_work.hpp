// Helpers that observe RocksDB's background threads.

#pragma once

#include <catch2/catch.hpp>

#include <chrono>
#include <fstream>
#include <thread>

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

/// True as soon as the condition holds once. Background work may undo it.
template <class Condition>
bool eventually(Condition holds) {
  for (int i = 0; i < 3000; ++i) {
    if (holds())
      return true;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  return false;
}

} // namespace store_test
