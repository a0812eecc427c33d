#include "persistence/log/entry_reader.hpp"

#include "config/ensure.hpp"
#include "persistence/log/segment.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace queen::persistence {

namespace {

// Bounds the work for a group that has few of the log's records.
constexpr size_t extents_per_read = 8;

/// Reads whole blocks into aligned memory, as an unbuffered file requires. The
/// result is shorter than the range if the file is.
result<std::string_view> read_blocks(file& segment, uint64_t begin,
                                     uint64_t end, std::string& buffer) {
  const auto skipped = begin % unbuffered_block;
  const auto size = skipped + (end - begin) + -end % unbuffered_block;
  buffer.resize(size + unbuffered_block);
  auto* aligned = buffer.data() + -reinterpret_cast<uintptr_t>(buffer.data()) %
                                    unbuffered_block;
  const auto count = TRY(segment.read_at(begin - skipped, {aligned, size}));
  return std::string_view{aligned, count}.substr(
    std::min<size_t>(skipped, count), end - begin);
}

error entry_released(const entry_range& range) {
  return {errc::not_found,
          fmt::format("the log no longer has entry {}", range.first)};
}

} // namespace

result<entry_batch> entry_reader::read(const entry_range& range) const {
  ENSURE(range.first <= range.last);
  const auto located = index_->locate(range.group, range.first,
                                      extents_per_read, range.allows_oldest);
  if (!located)
    return entry_released(range);
  entry_batch batch{located->released, located->before_term, {}, 0};
  for (const auto& extent : located->extents) {
    // Appends bypass the page cache, so reads of their segment do too. For
    // older segments, the cache serves the other groups' reads.
    const auto mode = extent.bytes.sequence == located->newest_sequence
                        ? buffering::none
                        : buffering::system;
    const auto has_room = read_extent(extent, mode, range, batch);
    if (!has_room)
      return index_->locate(range.group, range.first, 0, range.allows_oldest)
               ? has_room.reason()
               : entry_released(range);
    if (!*has_room)
      break;
  }
  return batch;
}

result<bool> entry_reader::read_extent(const entry_extent& extent,
                                       buffering mode, const entry_range& range,
                                       entry_batch& batch) const {
  const auto [sequence, begin, end] = extent.bytes;
  if (!batch.records.empty() && end - begin > entry_index::extent_bytes_max)
    return false; // a large entry gets its own batch, so that it is read once
  const auto path = directory_ + "/" + segment_name(sequence);
  const auto segment = TRY(disk_->open(path, mode));
  std::string buffer;
  auto bytes = TRY(read_blocks(*segment, 0, segment_header_bytes, buffer));
  const auto header = TRY(decode_segment_header(bytes, path));
  if (header.sequence != sequence)
    return error{errc::damaged, path + ": the header names another segment"};
  bytes = TRY(read_blocks(*segment, begin, end, buffer));
  size_t offset = 0;
  for (auto index = extent.first; index <= extent.last;) {
    auto parsed = parse_record(bytes.substr(std::min(offset, bytes.size())),
                               header.incarnation);
    auto& record = parsed.what;
    const bool is_own =
      record.kind == record_kind::entry && record.group == range.group;
    if (parsed.state != record_state::good ||
        (is_own && (record.index != index || record.term != extent.term)))
      return error{errc::damaged,
                   fmt::format("{} at byte {}: a record is corrupt", path,
                               begin + offset)};
    offset += parsed.bytes;
    if (!is_own || index++ < range.first)
      continue;
    if (!batch.records.empty() &&
        batch.payload_bytes + parsed.payload.size() > range.bytes_max)
      return false;
    batch.payload_bytes += parsed.payload.size();
    record.payload = std::make_shared<const std::string>(parsed.payload);
    batch.records.push_back(std::move(record));
    if (index > range.last)
      return false;
  }
  return batch.payload_bytes < range.bytes_max;
}

} // namespace queen::persistence
