#include "persistence/store/rocks/rocks_manifest.hpp"

#include "config/ensure.hpp"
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
constexpr char manifest_type_max = 4; // the last fragment of a record
// A disk writes this much atomically.
constexpr size_t manifest_sector_bytes = 512;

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

size_t payload_bytes(std::string_view record) {
  return little_endian_number(record.substr(4, 2));
}

bool is_blank(std::string_view bytes) {
  return bytes.find_first_not_of('\0') == bytes.npos;
}

/// From `position` to the end of its block.
std::string_view rest_of_block(std::string_view manifest, size_t position) {
  return manifest.substr(position, manifest_block_bytes -
                                     position % manifest_block_bytes);
}

/// Whether the file ends inside `record`. It does not if the record is intact
/// with one bit less in its length.
bool is_short_record(std::string_view record) {
  if (record.size() < manifest_header_bytes)
    return true;
  const auto length = payload_bytes(record);
  if (manifest_header_bytes + length <= record.size())
    return false;
  for (size_t bit = 1; bit <= length; bit <<= 1)
    if (is_intact_record(record, length & ~bit))
      return false;
  return true;
}

bool starts_with_record(std::string_view bytes) {
  return bytes.size() >= manifest_header_bytes &&
         bytes[manifest_type_offset] > 0 &&
         bytes[manifest_type_offset] <= manifest_type_max &&
         is_intact_record(bytes, payload_bytes(bytes));
}

/// Classifies the bad record at `position`.
manifest_tail::kind classify_tail(std::string_view manifest, size_t position) {
  const auto tail = manifest.substr(position);
  if (is_blank(tail) ||
      (rest_of_block(manifest, position).size() == tail.size() &&
       is_short_record(tail)))
    return manifest_tail::kind::unfinished;
  auto next = position + 1;
  while (next < manifest.size() &&
         !starts_with_record(rest_of_block(manifest, next)))
    ++next;
  if (next == manifest.size())
    return manifest_tail::kind::torn;
  // One write may hold several records, and lose any of its sectors.
  for (auto from = position; from < next;) {
    const auto bytes = manifest_sector_bytes - from % manifest_sector_bytes;
    if (is_blank(manifest.substr(from, bytes)))
      return manifest_tail::kind::torn;
    from += bytes;
  }
  return manifest_tail::kind::corrupt;
}

} // namespace

std::optional<manifest_tail> find_manifest_tail(std::string_view manifest) {
  for (size_t position = 0; position < manifest.size();) {
    const auto rest = rest_of_block(manifest, position);
    if (const auto space =
          manifest_block_bytes - position % manifest_block_bytes;
        space < manifest_header_bytes)
      position += space; // padding
    else if (starts_with_record(rest))
      position += manifest_header_bytes + payload_bytes(rest);
    else
      return manifest_tail{classify_tail(manifest, position), position};
  }
  return std::nullopt;
}

result<std::optional<manifest_tail>>
read_manifest_tail(const std::string& directory) {
  const std::optional<manifest_tail> none;
  if (std::error_code failed;
      !std::filesystem::exists(directory, failed) && !failed)
    return none; // a new store
  posix_disk files;
  const auto current = TRY(read_file(files, directory, "CURRENT"));
  if (!current || !current->starts_with("MANIFEST-"))
    return none;
  const auto name = current->substr(0, current->find('\n'));
  const auto manifest = read_file(files, directory, name);
  if (std::error_code failed;
      !std::filesystem::exists(directory + "/" + name, failed) && !failed)
    return none; // an open store may have just replaced it
  if (!manifest)
    return manifest.reason();
  auto tail = *manifest ? find_manifest_tail(**manifest) : none;
  if (tail)
    tail->file_name = name;
  return tail;
}

std::string describe(const std::string& directory, const manifest_tail& tail) {
  return fmt::format(
    "{}/{} at byte {}: a record {}", directory, tail.file_name, tail.position,
    tail.type == manifest_tail::kind::unfinished ? "is incomplete"
                                                 : "fails its checksum");
}

result<void> check_rocks_manifest(const std::string& directory) {
  const auto tail = TRY(read_manifest_tail(directory));
  if (tail && tail->type != manifest_tail::kind::unfinished)
    return error{errc::damaged, describe(directory, *tail)};
  return {};
}

result<void> cut_manifest(const std::string& directory,
                          const manifest_tail& tail) {
  ENSURE(tail.type != manifest_tail::kind::corrupt);
  const auto path = directory + "/" + tail.file_name;
  std::error_code failed;
  std::filesystem::resize_file(path, tail.position, failed);
  if (failed)
    return error{errc::io_failed, "truncate " + path + ": " + failed.message()};
  const auto manifest = TRY(posix_disk{}.open(path, buffering::system));
  return manifest->sync();
}

} // namespace queen::persistence
