#include "persistence/log/log_survey.hpp"

#include <algorithm>

namespace queen::persistence {

namespace {

/// Whether the records end early for another reason than a torn last write.
bool ends_in_corruption(const segment_scan& scan, bool last_segment) {
  if (scan.sealed)
    return false;
  auto torn = scan.batch_complete ? scan.last_batch + 1 : scan.last_batch;
  if (scan.last_batch == 0)
    torn = scan.header.batch;
  return !last_segment || (scan.survivor && scan.survivor_batch > torn);
}

/// Whether the unreadable `bytes` are one record: they start with the checksum
/// that the next record names, or are intact once they do.
bool is_single_record(std::string bytes, const record_place& next) {
  std::string checksum;
  for (size_t i = 0; i < sizeof next.chain; ++i)
    checksum.push_back(static_cast<char>(next.chain >> (8 * i)));
  if (bytes.starts_with(checksum))
    return true;
  bytes.replace(0, checksum.size(), checksum);
  return parse_record(bytes, next.incarnation).state == record_state::good;
}

enum class segment_end : uint8_t { sealed, marked, unreadable };

/// Reads the records behind a corrupt one.
result<segment_end> salvage(file& segment, const segment_scan& scan,
                            const log_surveyor& surveyor) {
  std::string rest(scan.header.capacity - scan.end, '\0');
  rest.resize(TRY(segment.read_at(scan.end, rest)));
  std::optional<uint64_t> chain;
  size_t end = 0; // of the last intact record
  for (size_t at = 0; at + record_header_bytes <= rest.size();) {
    // Random bytes often look like a length, and hashing that many is slow.
    const auto bytes = std::string_view{rest}.substr(at);
    auto record = names_incarnation(bytes, scan.header.incarnation)
                    ? parse_record(bytes, scan.header.incarnation)
                    : parsed_record{};
    if (record.state != record_state::good) {
      at += 8;
      continue;
    }
    if (chain && record.where.chain != *chain)
      surveyor.on_gap();
    if (at > end && is_single_record(rest.substr(end, at - end), record.where))
      surveyor.on_single_record();
    if (record.what.kind == record_kind::seal)
      return segment_end::sealed;
    record.what.payload = std::make_shared<const std::string>(record.payload);
    surveyor.on_record(std::move(record.what));
    chain = record.checksum;
    at += record.bytes;
    end = std::min(at, rest.size());
  }
  return chain &&
             std::string_view{rest}.substr(end).starts_with(end_marker(*chain))
           ? segment_end::marked
           : segment_end::unreadable;
}

result<void> survey_segment(disk& storage, const std::string& path, bool last,
                            const log_surveyor& surveyor) {
  const auto segment = TRY(storage.open(path));
  const auto scan = scan_segment(*segment, path, [&](log_append record) {
    surveyor.on_record(std::move(record));
    return result<void>{};
  });
  if (!scan && scan.reason().code != errc::damaged)
    return scan.reason();
  if (scan && !ends_in_corruption(*scan, last)) {
    if (last && !scan->intact_end)
      surveyor.on_torn_end();
    return {};
  }
  surveyor.on_gap();
  if (!scan)
    return {};
  const auto end = TRY(salvage(*segment, *scan, surveyor));
  if (!last && end != segment_end::sealed)
    surveyor.on_gap();
  if (last && end != segment_end::marked)
    surveyor.on_torn_end();
  return {};
}

} // namespace

result<bool> survey_log(disk& storage, const std::string& directory,
                        const log_surveyor& surveyor) {
  std::vector<uint64_t> sequences;
  const auto siblings = TRY(storage.list(parent_of(directory)));
  if (std::find(siblings.begin(), siblings.end(),
                directory.substr(directory.rfind('/') + 1)) != siblings.end()) {
    const auto names = TRY(storage.list(directory));
    for (const auto& name : names)
      if (const auto sequence = segment_sequence(name))
        sequences.push_back(*sequence);
  }
  if (sequences.empty())
    surveyor.on_gap();
  for (size_t i = 0; i < sequences.size(); ++i) {
    if (i > 0 && sequences[i] != sequences[i - 1] + 1)
      surveyor.on_gap();
    TRY(survey_segment(storage, directory + "/" + segment_name(sequences[i]),
                       i + 1 == sequences.size(), surveyor));
  }
  return !sequences.empty() && sequences.front() == 1;
}

} // namespace queen::persistence
