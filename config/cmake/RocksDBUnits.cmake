# config/scripts/build-rocksdb appends this to RocksDB's CMakeLists.txt.

# The linker can redirect only calls between units (persistence/store/rocks_crc.cpp).
set_property(SOURCE util/crc32c.cc PROPERTY SKIP_UNITY_BUILD_INCLUSION ON)

# A compaction passes each row through these files. In one unit, the compiler can
# inline their calls. The glob skips files that this version does not have.
file(GLOB row_path
  db/blob/blob_garbage_meter.cc
  db/builder.cc
  db/compaction/compaction.cc
  db/compaction/compaction_iterator.cc
  db/compaction/compaction_job.cc
  db/compaction/compaction_outputs.cc
  db/compaction/sst_partitioner.cc
  db/dbformat.cc
  db/output_validator.cc
  db/range_del_aggregator.cc
  db/table_properties_collector.cc
  db/version_edit.cc
  db/version_set.cc
  table/block_based/block.cc
  table/block_based/block_based_table_builder.cc
  table/block_based/block_based_table_iterator.cc
  table/block_based/block_builder.cc
  table/block_based/filter_policy.cc
  table/block_based/flush_block_policy.cc
  table/block_based/full_filter_block.cc
  table/block_based/index_builder.cc
  table/block_based/partitioned_filter_block.cc
  table/merging_iterator.cc
  table/meta_blocks.cc
  util/coding.cc
  util/comparator.cc
  util/hash.cc
  util/status.cc)
set_source_files_properties(${row_path} PROPERTIES HEADER_FILE_ONLY ON)
set(row_unit "${CMAKE_BINARY_DIR}/row_path.cc")
list(TRANSFORM row_path REPLACE ".+" "#include \"\\0\"\n")
file(WRITE "${row_unit}" ${row_path})
set_source_files_properties("${row_unit}" PROPERTIES COMPILE_OPTIONS "-O3;${ROW_PATH_FLAGS}")
target_sources(rocksdb PRIVATE "${row_unit}")

# Records the profile of that unit.
add_executable(training EXCLUDE_FROM_ALL "${TRAINING_SOURCE}")
target_link_libraries(training rocksdb -fprofile-generate)
