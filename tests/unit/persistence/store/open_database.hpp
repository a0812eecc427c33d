// A RocksDB database with the options of a store.

#pragma once

#include "persistence/store/rocks/rocks_options.hpp"

#include "store_harness.hpp"

#include <rocksdb/db.h>

namespace store_test {

inline std::unique_ptr<rocksdb::DB> open_database(
  const std::string& directory,
  std::vector<std::shared_ptr<rocksdb::EventListener>> listeners = {}) {
  rocksdb::DB* opened = nullptr;
  auto options = rocks_options(make_shared_resources(8 << 20, 32 << 20, 300));
  options.listeners = std::move(listeners);
  REQUIRE(rocksdb::DB::Open(options, directory, &opened).ok());
  return std::unique_ptr<rocksdb::DB>{opened};
}

} // namespace store_test
