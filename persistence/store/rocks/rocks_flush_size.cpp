#include "persistence/store/rocks/rocks_flush_size.hpp"

#include <rocksdb/sst_file_writer.h>
#include <rocksdb/table.h>

namespace queen::persistence {

namespace {

constexpr uint64_t blob_overhead_bytes = 64; // beside a second copy of the key
constexpr uint64_t tombstone_bytes = 256;    // an iterator hides their keys
constexpr uint64_t flush_metadata_bytes = 1 << 20;

uint64_t unflushed_tombstones(rocksdb::DB& db) {
  using properties = rocksdb::DB::Properties;
  uint64_t active = 0, immutable = 0;
  db.GetIntProperty(properties::kNumDeletesActiveMemTable, &active);
  db.GetIntProperty(properties::kNumDeletesImmMemTables, &immutable);
  return active + immutable;
}

} // namespace

std::optional<uint64_t> predict_flush_bytes(rocksdb::DB& db) {
  const auto real = db.GetOptions();
  const std::unique_ptr<rocksdb::Env> memory{
    rocksdb::NewMemEnv(rocksdb::Env::Default())};
  rocksdb::BlockBasedTableOptions blocks;
  blocks.block_size = real.min_blob_size; // blobs are compressed singly
  rocksdb::Options options;
  options.env = memory.get();
  options.compression = real.compression;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(blocks));
  rocksdb::SstFileWriter table{rocksdb::EnvOptions{}, options};
  if (!table.Open("/flush").ok())
    return std::nullopt;

  auto bytes =
    flush_metadata_bytes + unflushed_tombstones(db) * tombstone_bytes;
  rocksdb::ReadOptions unflushed;
  unflushed.read_tier = rocksdb::kMemtableTier;
  const std::unique_ptr<rocksdb::Iterator> rows{db.NewIterator(unflushed)};
  rows->SeekToFirst();
  const bool has_rows = rows->Valid();
  for (; rows->Valid(); rows->Next()) {
    if (!table.Put(rows->key(), rows->value()).ok())
      return std::nullopt;
    if (rows->value().size() >= real.min_blob_size)
      bytes += rows->key().size() + blob_overhead_bytes;
  }
  if (!rows->status().ok() || (has_rows && !table.Finish().ok()))
    return std::nullopt;
  return bytes + table.FileSize() + table.FileSize() / 16;
}

} // namespace queen::persistence
