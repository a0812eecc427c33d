#include "persistence/store/rocks/rocks_options.hpp"

#include "persistence/store/rocks/rocks_files.hpp"
#include "persistence/store/rocks/rocks_memtable.hpp"
#include "persistence/store/rocks/rocks_read_check.hpp"
#include "persistence/store/rocks/rocks_tombstones.hpp"

#include <rocksdb/convenience.h>
#include <rocksdb/env.h>
#include <rocksdb/file_checksum.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/sst_partitioner.h>
#include <rocksdb/table.h>

#include <algorithm>

namespace queen::persistence {

namespace {

constexpr size_t mib = 1 << 20;

bool supports(rocksdb::CompressionType type) {
  const auto built_in = rocksdb::GetSupportedCompressions();
  return std::ranges::contains(built_in, type);
}

rocksdb::BlockBasedTableOptions table_options(const shared_resources& shared) {
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = shared.block_cache;
  table.block_size = 1 << 14;
  table.checksum = rocksdb::kXXH3;
  table.format_version = 5;
  // 10 bits a key: one absent key in a hundred costs a read.
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  // In pieces: the filter of a million keys is larger than what one shard of
  // the cache takes, and would be read from its file by every get.
  table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  table.partition_filters = true;
  // Indexes and filters count against the cache, or memory would grow with the
  // data instead of the setting. Those of level 0 are asked by every read.
  table.cache_index_and_filter_blocks = true;
  table.cache_index_and_filter_blocks_with_high_priority = true;
  table.pin_l0_filter_and_index_blocks_in_cache = true;
  return table;
}

} // namespace

rocksdb::Options rocks_options(const shared_resources& shared,
                               const level0_merge& merge) {
  rocksdb::Options options;
  options.create_if_missing = true;
  options.env = rocks_files();
  options.paranoid_checks = true;
  options.statistics = rocks_read_counters();
  // A checksum of the whole table file: verify() finds a flip in any byte of
  // it, those between the blocks too.
  options.file_checksum_gen_factory =
    rocksdb::GetFileChecksumGenCrc32cFactory();
  options.table_factory.reset(
    rocksdb::NewBlockBasedTableFactory(table_options(shared)));

  // Few large flushes: each one is what the raft log may be cut up to.
  options.write_buffer_size = 64 * mib;
  options.max_write_buffer_number = 4;
  options.write_buffer_manager = shared.memtables;
  options.memtable_factory = sorted_run_memtables();
  options.allow_concurrent_memtable_write = false;
  // Spares most reads a search of the memtable. 1% gives about 8 bits per small
  // row.
  options.memtable_whole_key_filtering = true;
  options.memtable_prefix_bloom_size_ratio = 0.01;
  // Nothing but the memtables holds what was written since the last flush.
  options.avoid_flush_during_shutdown = false;

  options.compaction_style = rocksdb::kCompactionStyleLevel;
  options.table_properties_collector_factories.push_back(tombstone_recorder());
  options.level0_file_num_compaction_trigger = merge.files;
  options.level0_slowdown_writes_trigger = merge.slowdown_files();
  options.level0_stop_writes_trigger = merge.stop_files();
  options.max_bytes_for_level_base = merge.bytes;
  // Each of those files may hold a version of a row. After this many, a scan
  // seeks past the row instead, which searches every file.
  options.max_sequential_skip_in_iterations = uint64_t{2} * large_merge.files;
  options.level_compaction_dynamic_level_bytes = true;
  // A file holds one table, so that random keys do not make compactions rewrite
  // the indexes that only grow at their end.
  options.sst_partitioner_factory =
    rocksdb::NewSstPartitionerFixedPrefixFactory(1);
  // Fewer rewrites than with 10, for upper levels of a quarter of the last one.
  options.max_bytes_for_level_multiplier = 5;
  // RocksDB starts the second compaction only when it falls behind. Level 0
  // then does not have to wait for a long compaction further down.
  options.max_background_jobs = 1 + compaction_threads;
  options.env->IncBackgroundThreadsIfNeeded(1, rocksdb::Env::HIGH);
  options.env->SetBackgroundThreads(compaction_threads, rocksdb::Env::LOW);
  // Level 0 too, because RocksDB also merges it when its files are larger than
  // the next level.
  options.compression = supports(rocksdb::kLZ4Compression)
                          ? rocksdb::kLZ4Compression
                          : rocksdb::kNoCompression;
  if (supports(rocksdb::kZSTD))
    options.bottommost_compression = rocksdb::kZSTD;
  // The fastest level of zstd that compresses hexadecimal ids.
  options.compression_opts.level = 1;
  // Messages are written once: compaction moves their keys and leaves them.
  options.enable_blob_files = true;
  // A blob costs about 60 bytes more than a row in a table, which compactions
  // rewrite several times. Cursors, leases and index rows stay below this size.
  options.min_blob_size = 256;
  options.blob_compaction_readahead_size = mib / 4;
  options.blob_file_size = 64 * mib;
  options.blob_cache = shared.block_cache;
  options.enable_blob_garbage_collection = true;
  options.blob_garbage_collection_age_cutoff = 0; // see set_age_cutoff
  options.blob_garbage_collection_force_threshold = 0.5;
  options.blob_compression_type = options.compression;
  // Written out as it grows, so that a flush does not hold up the log's sync.
  options.bytes_per_sync = 1 * mib;

  options.max_open_files = shared.open_files;
  // Each shard rounds its part of that limit up, and the default is 64 shards.
  options.table_cache_numshardbits = shared.open_files < 128 ? 0 : 3;
  options.allow_mmap_reads = false;
  options.max_manifest_file_size = 16 * mib;
  options.info_log_level = rocksdb::WARN_LEVEL;
  options.max_log_file_size = 1 * mib;
  options.keep_log_file_num = 2;
  options.stats_dump_period_sec = 0;
  options.stats_persist_period_sec = 0;
  return options;
}

} // namespace queen::persistence
