#include "persistence/store/rocks/rocks_keys.hpp"

#include "persistence/store/rocks/rocks_read_check.hpp"

#include <rocksdb/utilities/debug.h>

namespace queen::persistence {

namespace {

// Record types of RocksDB's file format.
constexpr int inline_value_type = 0x01, blob_reference_type = 0x11;

uint64_t take_varint(std::string_view& bytes) {
  uint64_t value = 0;
  for (unsigned shift = 0; shift < 64 && !bytes.empty(); shift += 7) {
    const auto byte = static_cast<uint8_t>(bytes.front());
    bytes.remove_prefix(1);
    value |= uint64_t{byte & 0x7fU} << shift;
    if (byte < 0x80)
      break;
  }
  return value;
}

uint64_t stored_bytes(const rocksdb::KeyVersion& version) {
  if (version.type != blob_reference_type)
    return version.user_key.size() + version.value.size();
  // A reference consists of its kind, file number, offset and size.
  std::string_view reference = version.value;
  for (int field = 0; field < 3; ++field)
    take_varint(reference);
  return version.user_key.size() + take_varint(reference);
}

} // namespace

std::optional<key_slice> list_rocks_keys(rocksdb::DB& db,
                                         std::string_view lower,
                                         std::string_view upper, size_t limit,
                                         size_t examined_max) {
  std::vector<stored_key> keys;
  std::vector<rocksdb::KeyVersion> versions;
  std::string from{lower};
  // A bounded call that stops early may have failed. The next call is then
  // unbounded, and must show the first key behind the range.
  size_t examined = 0;
  for (bool bounded = true; keys.size() < limit && examined < examined_max;) {
    // Pages grow over a run of tombstones, because each costs a seek.
    constexpr size_t grown_page_max = 1024;
    const size_t count = bounded ? std::max(limit - keys.size(),
                                            std::min(examined, grown_page_max))
                                 : 1;
    const auto last = bounded ? rocksdb::Slice{upper} : rocksdb::Slice{};
    const rocks_read_check reads;
    const auto status =
      rocksdb::GetAllKeyVersions(&db, from, last, count, &versions);
    if (!status.ok() || reads.failed() || (!bounded && versions.empty()))
      return std::nullopt;
    for (const auto& version : versions) {
      if (!upper.empty() && version.user_key >= upper)
        return key_slice{std::move(keys), std::string{upper}};
      if (keys.size() == limit)
        break;
      if (version.user_key < from)
        continue; // an older version of the previous key
      from.assign(version.user_key).push_back('\0');
      if (version.type == inline_value_type ||
          version.type == blob_reference_type)
        keys.push_back({version.user_key, stored_bytes(version)});
    }
    examined += versions.size();
    bounded = versions.size() == count;
  }
  return key_slice{std::move(keys), std::move(from)};
}

} // namespace queen::persistence
