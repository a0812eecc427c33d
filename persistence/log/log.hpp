// The write-ahead log of a node: one for all of its raft groups, so that one
// `fdatasync` serves whatever waits. Records of the groups are interleaved in
// segments, which are written full of zeros before they are used and used again
// when every group has released them.
//
// After a crash the end of the log may be torn: what was being written then is
// there in part. Recovery cuts it. Anything else that does not fit is damage,
// and recovery refuses with file, offset and reason. The two are told apart by
// the batch that each record names: a batch is written only after the one
// before it was synced, so a hole with a later batch behind it is damage. What
// cannot be told apart: the very last batch, torn, from the very last batch,
// synced and then damaged; both are cut, and `cut_tail` reports it.
//
// Spare segments are also a reserve of disk space. Above the disk limit they
// are removed, so that the store can flush a deletion, and the log continues in
// small segments.
//
// One thread at a time.

#pragma once

#include "persistence/log/entry_reader.hpp"
#include "persistence/log/segment.hpp"
#include "persistence/log/segment_holds.hpp"

#include <deque>
#include <map>

namespace queen::persistence {

struct log_options {
  uint64_t segment_bytes = 64ull << 20; // a multiple of unbuffered_block
  /// Released segments kept to be used again.
  size_t spares_max = 2;
  /// Disk usage at which the spares are removed. No spare is preallocated that
  /// would reach it.
  unsigned disk_high_percent = 100;
  /// Sets this use of a file apart from all others: any number that differs
  /// from boot to boot.
  uint64_t incarnation_seed = 1;
  /// The directory was used before: one without a segment is damage.
  bool must_exist = false;
  std::shared_ptr<archive_hold> archive = nullptr;
};

class log {
public:
  using on_record = std::function<result<void>(log_append)>;

  /// Replays every record, in the order in which they were appended; of a
  /// group's entries with one index the last one counts and ends what came
  /// after the earlier one. Errors: io_failed, damaged, format_newer.
  static result<std::unique_ptr<log>> open(disk& on, std::string directory,
                                           log_options options,
                                           const on_record& replay);

  /// Removes the files of a closed log that hold no record that anybody needs.
  /// The directory need not exist. Errors: io_failed.
  static result<void> remove_spares(disk& on, const std::string& directory);

  /// All of it survives a crash when this returns. After an error the log
  /// takes nothing any more, because nobody knows what the disk holds; unless
  /// it is still `good()`.
  result<void> append(std::span<const log_append> records);
  /// There was only no file for a new segment, because all that the process may
  /// open are in use or the disk is full: the same records may be tried again.
  bool good() const { return !failed_; }

  /// Where recovery found the end of the log torn or corrupt: records that were
  /// reported durable may be lost. Every opening reports it again until an
  /// `append` has succeeded, so the caller's first append must record it.
  const std::optional<std::string>& cut_tail() const { return cut_tail_; }

  /// The group needs no entry up to and with `index`. Frees segments that
  /// nobody needs; the newest hard state of every group stays.
  result<void> release(uint32_t group, uint64_t index);
  /// Like `release`, but frees nothing yet. The entries after `held_after` stay
  /// for lagging members while the disk has room (segment_holds.hpp).
  void mark_released(uint32_t group, uint64_t index,
                     std::optional<uint64_t> held_after);
  /// Returns whether more segments could be freed than `count_max`.
  result<bool> free_segments(size_t count_max);
  bool has_holds() const { return !holds_.empty() || options_.archive; }

  /// Continues in a new file, and never reuses the present ones, so that their
  /// bytes go when they are freed. Only the first success has an effect.
  /// Errors: as `append`.
  result<void> retire_files();
  bool has_freed_retired_files() const {
    return retired_ != 0 && live_.front().sequence > retired_;
  }

  entry_reader reader() const { return {disk_, directory_, index_}; }

  /// Does a bounded part of the work for the next segment, so that `append`
  /// need not: call between appends while it is wanted.
  result<void> prepare_spare();
  bool wants_spare() const {
    return !failed_ && has_space_ && spares_.empty() &&
           filled_ < options_.segment_bytes;
  }
  /// Measures the disk, and removes the spares if it is above its limit. The
  /// log also does so whenever it takes or frees space.
  void adjust_reserve();

  uint64_t segments() const { return live_.size(); }
  uint64_t bytes() const;

private:
  struct live_segment {
    uint64_t sequence = 0;
    uint64_t capacity = 0;
    std::map<uint32_t, uint64_t> newest; // highest index of a group in it
  };
  struct kept_state {
    log_append what;
    uint64_t sequence = 0; // of the segment that holds it
  };

  log(disk& on, std::string directory, log_options options);
  result<void> recover(const on_record& replay);
  result<void> recover_segment(uint64_t sequence, bool last,
                               const on_record& replay);
  result<void> begin_segment();
  /// Returns the position after the record, which is in the newest segment.
  uint64_t note(const log_append& what, uint64_t position);
  result<void> write(std::span<const log_append> records);
  result<void> write_batch(std::span<const log_append> records, bool marked);
  result<void> continue_at(uint64_t position);
  result<void> seal();
  /// Has a file for the next segment ready. After an error all is as before.
  result<void> find_next(uint64_t at_least);
  result<void> create_next(uint64_t capacity);
  void drop_spares();
  /// Begins the segment that `find_next` has made room for.
  result<void> next_segment();
  result<void> checked(result<void> done);
  bool is_released(const live_segment& segment) const;
  bool is_front_held() const;
  result<void> free_front();
  std::string path(const std::string& name) const;
  uint64_t new_incarnation();

  disk& disk_;
  std::string directory_;
  log_options options_;
  std::deque<live_segment> live_;
  std::unique_ptr<file> current_;
  uint64_t incarnation_ = 0;
  uint64_t position_ = 0; // of the next record in the current segment
  uint64_t chain_ = 0;
  uint64_t batch_ = 0;
  std::map<uint32_t, uint64_t> released_;
  segment_holds holds_;
  std::shared_ptr<entry_index> index_ = std::make_shared<entry_index>();
  std::map<uint32_t, kept_state> states_;
  struct next_file {
    std::string name;
    std::unique_ptr<file> what;
    uint64_t capacity = 0;
  };
  std::optional<next_file> next_;
  bool lacks_file_ = false; // which is why the last write failed
  bool above_limit_ = false;
  bool has_space_ = true; // for a whole segment, below the limit
  std::vector<std::string> spares_;
  std::unique_ptr<file> filling_; // the spare that is being written
  uint64_t filled_ = 0;
  uint64_t spare_number_ = 0;
  uint64_t retired_ = 0; // the last segment that is not reused
  uint64_t incarnations_ = 0;
  // Writes go past the page cache, so in whole blocks: what is to be written,
  // begun by what the block at the position held before.
  std::string buffer_;
  std::string begun_block_;
  std::optional<std::string> cut_tail_;
  std::optional<error> failed_;
};

} // namespace queen::persistence
