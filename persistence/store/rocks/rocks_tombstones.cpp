#include "persistence/store/rocks/rocks_tombstones.hpp"

#include <algorithm>

namespace queen::persistence {

namespace {

constexpr const char* tombstones_property = "queen.tombstone.tables";

/// Whether [begin, end) holds exactly the keys that start with `begin`.
bool is_prefix_range(const rocksdb::Slice& begin, const rocksdb::Slice& end) {
  const auto last = end.size();
  return last > 0 && last <= begin.size() &&
         std::equal(end.data(), end.data() + last - 1, begin.data()) &&
         static_cast<uint8_t>(end[last - 1]) ==
           static_cast<uint8_t>(begin[last - 1]) + 1 &&
         std::all_of(begin.data() + last, begin.data() + begin.size(),
                     [](char c) { return c == '\xff'; });
}

class tombstone_collector final : public rocksdb::TablePropertiesCollector {
public:
  rocksdb::Status AddUserKey(const rocksdb::Slice& key,
                             const rocksdb::Slice& value,
                             rocksdb::EntryType type, rocksdb::SequenceNumber,
                             uint64_t) override {
    const bool erases_range = type == rocksdb::kEntryRangeDeletion;
    if (erases_range && is_prefix_range(key, value))
      erases_prefix_ = true;
    const bool erases = erases_range || type == rocksdb::kEntryDelete;
    if (erases && !key.empty() && !tables_.contains(key[0]))
      tables_ += key[0];
    return rocksdb::Status::OK();
  }
  rocksdb::Status Finish(rocksdb::UserCollectedProperties* out) override {
    out->emplace(tombstones_property, tables_);
    return rocksdb::Status::OK();
  }
  rocksdb::UserCollectedProperties GetReadableProperties() const override {
    return {};
  }
  const char* Name() const override { return "tombstone_collector"; }
  bool NeedCompact() const override { return erases_prefix_; }

private:
  std::string tables_;
  bool erases_prefix_ = false;
};

class tombstone_collector_factory final
  : public rocksdb::TablePropertiesCollectorFactory {
public:
  rocksdb::TablePropertiesCollector*
  CreateTablePropertiesCollector(Context) override {
    return new tombstone_collector; // RocksDB deletes it
  }
  const char* Name() const override { return "tombstone_collector"; }
};

} // namespace

std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> tombstone_recorder() {
  return std::make_shared<tombstone_collector_factory>();
}

bool may_have_tombstones(const rocksdb::TableProperties& file, char table) {
  const auto& properties = file.user_collected_properties;
  const auto tables = properties.find(tombstones_property);
  if (tables == properties.end()) // written by an earlier release
    return file.num_deletions > 0;
  return tables->second.contains(table);
}

} // namespace queen::persistence
