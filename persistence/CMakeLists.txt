# TSan's suppressions name the shared library.
if(QUEEN_STATIC_ROCKSDB AND TARGET RocksDB::rocksdb AND NOT QUEEN_SANITIZE)
  set(rocksdb RocksDB::rocksdb)
else()
  set(rocksdb RocksDB::rocksdb-shared)
endif()
queen_library(queen_persistence LIBS queen_config fmt::fmt absl::strings
  ${rocksdb} OpenSSL::Crypto ${XXHASH_LIBRARY})
queen_unit(queen_persistence persistence .)
