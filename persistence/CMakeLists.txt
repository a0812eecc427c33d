queen_library(queen_persistence LIBS queen_config fmt::fmt absl::strings
  RocksDB::rocksdb-shared OpenSSL::Crypto ${XXHASH_LIBRARY})
queen_unit(queen_persistence persistence .)
