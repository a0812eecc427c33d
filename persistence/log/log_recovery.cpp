// How the log is found again after a crash.

#include "persistence/log/log.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace queen::persistence {

namespace {

bool is_spare_name(const std::string& name) {
  constexpr std::string_view prefix = "spare-";
  constexpr size_t digits_min = 8;
  return name == "segment-making" || name == "spare-filling" ||
         (name.starts_with(prefix) &&
          name.size() >= prefix.size() + digits_min &&
          name.find_first_not_of("0123456789abcdef", prefix.size()) ==
            std::string::npos);
}

} // namespace

// A file has a segment's name from before its first record until every group
// has released it, so no other file holds a record that is needed. Spares are
// not reused after a restart, because a crash may have left them incomplete.
result<void> log::remove_spares(disk& on, const std::string& directory) {
  const auto siblings = TRY(on.list(parent_of(directory)));
  if (std::find(siblings.begin(), siblings.end(),
                directory.substr(directory.rfind('/') + 1)) == siblings.end())
    return {};
  const auto names = TRY(on.list(directory));
  const auto prefix = directory + "/";
  for (const auto& name : names)
    if (is_spare_name(name))
      TRY(on.remove(prefix + name));
  return {};
}

result<void> log::recover(const on_record& replay) {
  TRY(disk_.make_directory(directory_));
  auto names = TRY(disk_.list(directory_));
  std::vector<uint64_t> sequences;
  for (auto& name : names) {
    if (auto sequence = segment_sequence(name))
      sequences.push_back(*sequence);
    else if (is_spare_name(name))
      TRY(disk_.remove(path(name)));
  }
  // A process that was killed may have left names and records that no power cut
  // had to spare yet; who is told of them from here on relies on them.
  TRY(disk_.sync_directory(directory_));
  if (sequences.empty() && options_.must_exist)
    return error{errc::damaged,
                 directory_ + ": the log has no segments, although this node "
                              "has written to it before"};
  for (size_t i = 1; i < sequences.size(); ++i)
    if (sequences[i] != sequences[i - 1] + 1)
      return error{errc::damaged,
                   fmt::format("{}: the segment {} is missing", directory_,
                               segment_name(sequences[i - 1] + 1))};
  adjust_reserve();
  for (auto sequence : sequences)
    TRY(recover_segment(sequence, sequence == sequences.back(), replay));
  return current_ ? result<void>{} : begin_segment();
}

result<void> log::recover_segment(uint64_t sequence, bool last,
                                  const on_record& replay) {
  auto name = path(segment_name(sequence));
  auto opened = TRY(disk_.open(name));
  live_.push_back({sequence, 0, {}});
  auto position = segment_header_bytes;
  auto scan = scan_segment(*opened, name, [&](log_append what) -> result<void> {
    position = note(what, position);
    return replay(std::move(what));
  });
  if (!scan)
    return scan.reason();
  auto damage = [&](std::string_view reason) {
    return error{errc::damaged,
                 fmt::format("{} at byte {}: {}", name, scan->end, reason)};
  };
  if (scan->header.sequence != sequence)
    return error{errc::damaged, name + " at byte 16: the header names another "
                                       "segment, so the file was renamed"};
  if (!last && !scan->sealed)
    return damage("a record fails its checksum and a later segment follows");
  // The batch that was being written when the crash came.
  auto torn = scan->batch_complete ? scan->last_batch + 1 : scan->last_batch;
  if (scan->last_batch == 0)
    torn = scan->header.batch; // nothing of this segment was read
  if (scan->survivor && scan->survivor_batch > torn)
    return damage("a record fails its checksum and later ones follow");
  live_.back().capacity = scan->header.capacity;
  batch_ = std::max({batch_, scan->last_batch, scan->survivor_batch});
  if (!last)
    return {};
  // A sealed last segment counts too: its successor may have been removed.
  if (!scan->intact_end)
    cut_tail_ = fmt::format("{} at byte {}", name, scan->end);
  auto reopened = TRY(disk_.open(name, buffering::none));
  TRY(reopened->sync());
  // Read through the cache, which `opened` has: the last block alone.
  current_ = std::move(opened);
  incarnation_ = scan->header.incarnation;
  chain_ = scan->chain;
  TRY(continue_at(scan->end));
  current_ = std::move(reopened);
  if (scan->sealed)
    return begin_segment();
  if (!scan->survivor)
    return {};
  // Records of the torn batch would look like damage behind what is written
  // now; behind a seal nobody looks.
  TRY(seal());
  return begin_segment();
}

result<void> log::begin_segment() {
  TRY(find_next(0));
  return next_segment();
}

} // namespace queen::persistence
