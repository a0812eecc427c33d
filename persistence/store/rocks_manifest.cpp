#include "persistence/store/rocks_manifest.hpp"

#include "persistence/disk/posix_disk.hpp"

#include <fmt/format.h>
#include <rocksdb/file_checksum.h>

#include <bit>
#include <filesystem>
#include <optional>

namespace queen::persistence {

namespace {

// RocksDB's log format. A record never crosses a block boundary. Its header has
// a checksum of the type and payload (4 bytes), the payload's length (2) and
// the type (1).
constexpr size_t manifest_block_bytes = 32 << 10;
constexpr size_t manifest_header_bytes = 7;
constexpr size_t manifest_type_offset = 6;
constexpr uint32_t manifest_checksum_mask = 0xa282ead8;

uint32_t little_endian_number(std::string_view bytes) {
  uint32_t value = 0;
  for (size_t i = 0; i < bytes.size(); ++i)
    value |= uint32_t{static_cast<uint8_t>(bytes[i])} << (8 * i);
  return value;
}

/// Whether `record` begins with an intact record of `length` payload bytes.
bool is_intact_record(std::string_view record, size_t length) {
  if (manifest_header_bytes + length > record.size())
    return false;
  const auto generator =
    rocksdb::GetFileChecksumGenCrc32cFactory()->CreateFileChecksumGenerator({});
  generator->Update(record.data() + manifest_type_offset, 1 + length);
  generator->Finalize();
  uint32_t checksum = 0;
  for (const char byte : generator->GetChecksum()) // big-endian
    checksum = checksum << 8 | static_cast<uint8_t>(byte);
  return std::rotr(checksum, 15) + manifest_checksum_mask ==
         little_endian_number(record.substr(0, 4));
}

/// A record that extends past the end of the file is a torn write, unless it is
/// intact with one bit less in its length.
bool is_torn_record(std::string_view record, size_t length) {
  if (manifest_header_bytes + length <= record.size())
    return false;
  for (size_t bit = 1; bit <= length; bit <<= 1)
    if (is_intact_record(record, length & ~bit))
      return false;
  return true;
}

/// The position of the first corrupt record.
std::optional<size_t> find_corrupt_record(std::string_view manifest) {
  for (size_t block = 0; block < manifest.size();
       block += manifest_block_bytes) {
    auto rest = manifest.substr(block, manifest_block_bytes);
    const auto block_end = block + rest.size();
    while (rest.size() >= manifest_header_bytes) {
      const size_t length = little_endian_number(rest.substr(4, 2));
      if (length == 0 && rest[manifest_type_offset] == 0)
        break; // allocated, but not written before a power loss
      if (is_intact_record(rest, length))
        rest.remove_prefix(manifest_header_bytes + length);
      else if (block_end == manifest.size() && is_torn_record(rest, length))
        break;
      else
        return block_end - rest.size();
    }
  }
  return std::nullopt;
}

} // namespace

result<void> check_rocks_manifest(const std::string& directory) {
  if (std::error_code failed;
      !std::filesystem::exists(directory, failed) && !failed)
    return {}; // a new store
  posix_disk files;
  const auto current = TRY(read_file(files, directory, "CURRENT"));
  if (!current || !current->starts_with("MANIFEST-"))
    return {};
  const auto name = current->substr(0, current->find('\n'));
  const auto path = directory + "/" + name;
  const auto manifest = read_file(files, directory, name);
  if (std::error_code failed; !std::filesystem::exists(path, failed) && !failed)
    return {}; // an open store may have just replaced it
  if (!manifest)
    return manifest.reason();
  if (!*manifest)
    return {};
  if (const auto position = find_corrupt_record(**manifest))
    return error{errc::damaged,
                 fmt::format("{} at byte {}: a record fails its checksum", path,
                             *position)};
  return {};
}

} // namespace queen::persistence
