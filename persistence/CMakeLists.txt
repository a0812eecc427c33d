# TSan's suppressions name the shared library.
if(QUEEN_STATIC_ROCKSDB AND TARGET RocksDB::rocksdb AND NOT QUEEN_SANITIZE)
  set(rocksdb RocksDB::rocksdb)
else()
  set(rocksdb RocksDB::rocksdb-shared)
endif()
queen_library(queen_persistence LIBS queen_config fmt::fmt absl::strings
  ${rocksdb} OpenSSL::Crypto ${XXHASH_LIBRARY} ${ZSTD_LIBRARY})
if(rocksdb STREQUAL RocksDB::rocksdb AND CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  set(crc_symbol _ZN7rocksdb6crc32c6ExtendEjPKcm) # rocksdb::crc32c::Extend
  target_compile_definitions(queen_persistence PRIVATE QUEEN_ROCKS_CRC_SYMBOL="${crc_symbol}")
  target_link_options(queen_persistence INTERFACE LINKER:--wrap=${crc_symbol})
endif()
queen_unit(queen_persistence persistence .)
# A unit of its own, or queenctl would contain RocksDB.
queen_unit(queen_persistence store store)
