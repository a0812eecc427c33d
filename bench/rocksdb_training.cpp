// rocksdb_training DIRECTORY: a fixed workload whose profile guides the
// compiler in config/scripts/build-rocksdb. It flushes, reads and compacts rows
// like the broker's. Its options select the same classes of RocksDB as those in
// persistence/store/rocks_options.cpp; a difference costs only speed.

#include <rocksdb/db.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/sst_partitioner.h>
#include <rocksdb/table.h>

#include <cstdlib>
#include <iostream>
#include <memory>
#include <string>

namespace {

constexpr uint64_t merges = 3, files_per_merge = 16, steps_per_file = 4000;
constexpr uint64_t entities = 20'000;

void check(const rocksdb::Status& status) {
  if (status.ok())
    return;
  std::cerr << "rocksdb_training: " << status.ToString() << '\n';
  std::_Exit(EXIT_FAILURE);
}

rocksdb::Options training_options() {
  rocksdb::BlockBasedTableOptions table;
  table.block_size = 1 << 14;
  table.checksum = rocksdb::kXXH3;
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  table.partition_filters = true;
  table.cache_index_and_filter_blocks = true;
  table.pin_l0_filter_and_index_blocks_in_cache = true;

  rocksdb::Options options;
  options.create_if_missing = true;
  options.disable_auto_compactions = true;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  options.sst_partitioner_factory =
    rocksdb::NewSstPartitionerFixedPrefixFactory(1);
  options.compression = rocksdb::kLZ4Compression;
  options.bottommost_compression = rocksdb::kZSTD;
  options.compression_opts.level = -1;
  options.enable_blob_files = true;
  options.min_blob_size = 256;
  options.enable_blob_garbage_collection = true;
  options.blob_garbage_collection_age_cutoff = 0.1;
  return options;
}

std::string key_of(char table, uint64_t number) {
  return table + std::string(24, 'q') + std::to_string(number);
}

uint64_t scattered(uint64_t number) {
  return number * 0x9e3779b97f4a7c15;
}

std::string message_key(uint64_t step) {
  return key_of('a', step % entities) + '/' + std::to_string(step / entities);
}

/// New rows in and out of key order, an overwritten one, and an erased one.
void write_step(rocksdb::DB& db, uint64_t step) {
  const auto value = std::to_string(scattered(step)) + std::string(30, 'v');
  rocksdb::WriteBatch batch;
  check(batch.Put(message_key(step), value + std::string(256, 'm')));
  check(batch.Put(key_of('c', step % entities), value));
  check(batch.Put(key_of('k', scattered(step)), value));
  check(batch.Put(key_of('t', scattered(step)), value));
  check(batch.Put(key_of('u', step), ""));
  if (step % 2 == 0)
    check(batch.Delete(key_of('t', scattered(step / 2))));
  rocksdb::WriteOptions unlogged;
  unlogged.disableWAL = true;
  check(db.Write(unlogged, &batch));
}

void read_steps(rocksdb::DB& db, uint64_t steps) {
  std::string value;
  for (uint64_t step = 0; step < steps; step += 4)
    check(db.Get({}, message_key(step), &value));
  const std::unique_ptr<rocksdb::Iterator> rows{db.NewIterator({})};
  for (uint64_t step = 0; step < steps; step += 64) {
    rows->Seek(key_of("ackt"[step / 64 % 4], step % entities));
    for (int row = 0; row < 32 && rows->Valid(); ++row)
      rows->Next();
    check(rows->status());
  }
}

} // namespace

int main(int argc, char** argv) {
  if (argc != 2)
    check(rocksdb::Status::InvalidArgument("name a new directory"));
  rocksdb::DB* opened = nullptr;
  check(rocksdb::DB::Open(training_options(), argv[1], &opened));
  const std::unique_ptr<rocksdb::DB> db{opened};
  uint64_t steps = 0;
  for (uint64_t merge = 0; merge < merges; ++merge) {
    for (uint64_t file = 0; file < files_per_merge; ++file) {
      for (uint64_t step = 0; step < steps_per_file; ++step)
        write_step(*db, steps++);
      check(db->Flush({}));
    }
    read_steps(*db, steps);
    rocksdb::CompactRangeOptions every_level;
    every_level.bottommost_level_compaction =
      rocksdb::BottommostLevelCompaction::kForce;
    check(db->CompactRange(every_level, nullptr, nullptr));
  }
}
