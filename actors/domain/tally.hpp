// A queue's tally: sums over its partitions, and an index of them by consumer
// group and status, so that counts and lists need no scan. Both are pure
// functions of the partition rows. See docs/design/counts.md.

#pragma once

#include "actors/domain/message_state.hpp"

#include <boost/container/small_vector.hpp>

#include <array>

namespace queen::domain {

/// Each reader enlarges every partition row, so a queue with more has no tally.
inline constexpr size_t tally_readers_max = 64;

using job_counts = std::array<uint64_t, job_status_count>; // by job_status

struct tally_sums {
  uint64_t pending = 0; // messages; the others count partitions
  uint64_t behind = 0, cursors = 0, acked = 0, leases = 0;
  job_counts jobs = {}; // as if no lease were live and no delay had ended

  bool operator==(const tally_sums&) const = default;
};

/// Where a group starts in the partitions in which it has no cursor.
struct reader_start {
  subscription_mode mode = subscription_mode::all;
  uint64_t since_index = 0;
  time_us from = 0;

  bool operator==(const reader_start&) const = default;
};
reader_start reader_start_of(const std::optional<group_record>& subscription);

struct tally_reader {
  std::string group;
  reader_start start = {};
  tally_sums sums = {};

  bool operator==(const tally_reader&) const = default;
};

enum class tally_phase : uint8_t {
  outdated,
  counting,
  complete,
  too_many_readers
};

struct queue_tally {
  queue_record queue;
  tally_phase phase = tally_phase::outdated;
  partition_id uncounted_from = 0, uncounted_end = 0;
  bool has_readers = false; // otherwise the default group stands in
  uint64_t partitions = 0;
  uint64_t retained = 0, removed = 0, unread = 0; // messages
  tally_sums slowest; // of each partition's slowest reader
  std::vector<tally_reader> readers;

  bool is_maintained() const {
    return phase == tally_phase::counting || phase == tally_phase::complete;
  }
  bool includes(partition_id id) const {
    return is_maintained() && (id < uncounted_from || id >= uncounted_end);
  }
  std::optional<size_t> find_reader(std::string_view group) const;
  /// Adds a partition to the sums, or removes it if `sign` is -1.
  void add(const partition_row& row, int sign);

  bool operator==(const queue_tally&) const = default;
};

std::string encode(const queue_tally& row, format_level level);
result<queue_tally> decode_tally(std::string_view bytes);

/// A reader that has joined since the row was written starts at its end.
inline reader_mark tallied_mark(const partition_row& row, size_t reader) {
  return reader < row.marks.size() ? row.marks[reader] : reader_mark{row.next};
}

/// The status of a partition's current message. The partition must have one.
inline job_status status_of_job(const partition_row& row,
                                const reader_mark& mark, bool leased,
                                time_us now) {
  return status_of(row, mark, current_job(row, mark.consumed), leased, now);
}

/// Lists a reader's partitions of one status, as `tally_sums::jobs` counts
/// them, by age. Skipped ones are not listed, nor finished ones of an ordered
/// queue.
inline uint64_t status_section(size_t reader, job_status status) {
  return reader << 8 | static_cast<uint64_t>(status);
}
/// Lists its retrying partitions again, by the end of their delay.
inline uint64_t delay_section(size_t reader) {
  return reader << 8 | 0xff;
}

struct tally_entry {
  uint64_t section = 0;
  time_us at = 0;

  auto operator<=>(const tally_entry&) const = default;
};
using tally_entries = boost::container::small_vector<tally_entry, 4>;

/// Where the index lists a partition, in ascending order.
tally_entries entries_of(const queue_tally& tally, const partition_row& row);

} // namespace queen::domain
