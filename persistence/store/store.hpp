// The state store of one raft group: an ordered map from byte keys to byte
// values, written in atomic batches without a write-ahead log of its own,
// because the raft log is that log. What a crash takes from it is replayed
// from the raft log.
//
// Two kinds exist: RocksDB, and an ordered map in memory for the simulator,
// which loses at a crash what was not flushed, as RocksDB does.

#pragma once

#include "config/error.hpp"
#include "persistence/payload_key.hpp"
#include "persistence/store/read_failure.hpp"
#include "persistence/store/shared_row.hpp"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace queen::persistence {

/// Writes that apply together or not at all. Later operations win over earlier
/// ones, a range deletion only hits what was there before it in the batch too.
class write_batch {
public:
  virtual ~write_batch() = default;
  virtual void put(std::string_view key, std::string_view value) = 0;
  /// The same, without a copy where the store can do without.
  virtual void put_shared(std::string_view key, const shared_row& value) {
    put(key, value.bytes);
  }
  virtual void erase(std::string_view key) = 0;
  /// Erases every key in [begin, end).
  virtual void erase_range(std::string_view begin, std::string_view end) = 0;
  virtual void clear() = 0;
  virtual size_t bytes() const = 0;
  virtual bool empty() const = 0;
};

/// A consistent view of the store at the moment it was made. Keys and values
/// are valid until the cursor moves.
class cursor {
public:
  virtual ~cursor() = default;
  virtual void seek(std::string_view key) = 0;          // first >= key
  virtual void seek_for_prev(std::string_view key) = 0; // last <= key
  virtual void next() = 0;
  virtual void prev() = 0;
  /// False past either end. Throws read_failure after a read error.
  virtual bool valid() const = 0;
  virtual std::string_view key() const = 0;
  virtual std::string_view value() const = 0;
};

struct stored_key {
  std::string key;
  uint64_t bytes = 0; // roughly what the row takes on disk
};

/// All keys from the requested start up to `end`, which is exclusive.
struct key_slice {
  std::vector<stored_key> keys;
  std::string end;
};

struct size_estimate {
  uint64_t memory_bytes = 0;
  uint64_t file_bytes = 0; // compressed, and without the values in blob files

  uint64_t total() const { return memory_bytes + file_bytes; }
};

enum class cache_result : uint8_t { found, absent, unknown };

/// Rows were erased within [lower, upper), whose keys share their first byte.
struct erased_range {
  static constexpr uint64_t unknown_bytes = UINT64_MAX;

  std::string lower, upper;
  uint64_t bytes = 0; // an estimate of their size

  bool empty() const { return lower >= upper; }
  /// Widens the range to include `other`.
  void add(const erased_range& other) {
    if (other.empty())
      return;
    lower = empty() ? other.lower : std::min(lower, other.lower);
    upper = std::max(upper, other.upper);
    bytes += std::min(other.bytes, unknown_bytes - bytes);
  }
};

/// Thread safe: one writer, any number of readers. A read that fails calls the
/// failure handler and throws read_failure, so an empty result always means
/// that the row does not exist.
class store {
public:
  virtual ~store() = default;

  virtual std::unique_ptr<write_batch> new_batch() const = 0;
  /// Leaves the batch empty.
  virtual result<void> write(write_batch& batch) = 0;

  virtual std::optional<std::string> get(std::string_view key) const = 0;
  /// The same into an empty buffer. Returns false if the row does not exist.
  virtual bool get_into(std::string_view key, row_buffer& out) const {
    auto row = get(key);
    if (row)
      out.adopt(std::move(*row));
    return row.has_value();
  }
  /// Like `get_into`, but the row is unknown if it would take a search of
  /// files.
  virtual cache_result get_cached(std::string_view /*key*/,
                                  row_buffer& /*out*/) const {
    return cache_result::unknown;
  }
  /// Like `get`, without a copy where the store can do without. What it holds
  /// in memory for that, it holds for as long as the row is shared.
  virtual std::optional<shared_row> read(std::string_view key) const {
    auto row = get(key);
    return row ? std::optional{shared_row{std::move(*row)}} : std::nullopt;
  }
  /// [lower, upper) bounds what the cursor can see; an empty upper is no bound.
  virtual std::unique_ptr<cursor> scan(std::string_view lower,
                                       std::string_view upper) const = 0;
  /// Like `scan(prefix, upper)`, for an index whose rows are erased from the
  /// front: the cost does not grow with the rows erased so far. `upper` must
  /// not exceed the end of the prefix, and prefixes must not nest.
  virtual std::unique_ptr<cursor> scan_index(std::string_view prefix,
                                             std::string_view upper) const {
    return scan(prefix, upper);
  }
  /// The first `limit` keys in [lower, upper), without reading large values
  /// from disk. For the writer only: it is not a consistent view.
  virtual std::vector<stored_key> list_keys(std::string_view lower,
                                            std::string_view upper,
                                            size_t limit) const {
    std::vector<stored_key> keys;
    const auto rows = scan(lower, upper);
    for (rows->seek(lower); keys.size() < limit && rows->valid(); rows->next())
      keys.push_back(
        {std::string{rows->key()}, rows->key().size() + rows->value().size()});
    return keys;
  }
  /// Examines about `limit` rows, which must be positive, and so may list
  /// nothing. `list_keys` passes over any number of erased rows.
  virtual key_slice list_slice(std::string_view lower, std::string_view upper,
                               size_t limit) const {
    key_slice slice{list_keys(lower, upper, limit), std::string{upper}};
    if (slice.keys.size() == limit)
      slice.end = slice.keys.back().key + '\0';
    return slice;
  }
  /// The size of [lower, upper). Empty if only a scan can tell.
  virtual std::optional<size_estimate>
  estimate(std::string_view /*lower*/, std::string_view /*upper*/) const {
    return std::nullopt;
  }

  /// Frees the disk space of erased rows in the background, once enough has
  /// been erased to justify the work. Call `flush` first.
  virtual void reclaim(const erased_range& erased) = 0;
  /// Rewrites all files in the background, without the replaced and erased
  /// values of the last `flush`. Call it again until `is_purged`. Errors:
  /// io_failed, damaged.
  virtual result<void> purge() = 0;
  /// Stays true over restarts, until a snapshot replaces the files.
  virtual bool is_purged() const = 0;

  /// Whether so many rows are buffered in memory that `drain` is due.
  virtual bool needs_drain() const = 0;
  /// Writes the buffered rows through. Blocks; safe from any thread,
  /// concurrently with reads and writes.
  virtual result<void> drain() = 0;

  /// Makes everything written so far durable. Blocks; what a batch wrote
  /// earlier is never durable without what came before it.
  virtual result<void> flush() = 0;
  /// A flush of rows that no Raft log can replay: `confirm_recovery` never cuts
  /// it. No other thread, cursor or `shared_row` may be using the store. After
  /// an error, the store may only be flushed and closed.
  virtual result<void> flush_unlogged() = 0;
  /// What a flush would write, which compresses, and drops erased rows. Takes
  /// about as much CPU time as the flush.
  virtual uint64_t flush_bytes() const { return size().memtable_bytes; }

  /// A store whose last write was torn opens at the state before that write, as
  /// a trial that leaves its files untouched. Call this once the Raft log has
  /// been replayed over the store, and before writing to it. `log_covers`: the
  /// log provably has every entry after the store's last one. Returns a notice
  /// if a write was cut. Errors, after which the store may only be flushed and
  /// closed: damaged if that proof is needed and missing; io_failed.
  virtual result<std::optional<std::string>>
  confirm_recovery(bool log_covers) = 0;

  /// Reads back every byte on disk against its checksum. The error names file
  /// and offset.
  virtual result<void> verify() = 0;
  /// Called after each piece with its size. It may block to slow the scrub
  /// down; false ends the scrub.
  using pacer = std::function<bool(size_t bytes)>;
  /// Compares every data file with its checksum while the store serves. A
  /// corrupt file is reported to the failure handler and returned as `damaged`.
  virtual result<void> scrub(const pacer& pace) const = 0;

  /// Writes a consistent copy into a new directory (the group's snapshot).
  virtual result<void> checkpoint(const std::string& directory) = 0;

  /// From now on shows the rows of a copy that `checkpoint` made, here or on
  /// another node; a crash leaves the old rows or the new ones, whole. The
  /// copy's files must be durable and on the store's file system; its directory
  /// is gone afterwards. Cursors keep their view of the old rows. For the
  /// writer alone, between two writes. After an error the old rows stay.
  virtual result<void> replace_by(const std::string& directory) = 0;

  /// For the metrics and the checkpointer: unflushed bytes, disk bytes.
  struct sizes {
    uint64_t memtable_bytes = 0;
    uint64_t disk_bytes = 0;
  };
  virtual sizes size() const = 0;

  /// Opens the payloads that rows hold sealed; null: this node has no key. Set
  /// before anybody reads.
  payload_key_ptr payload_key;

  /// Set before other threads read. A store in front of another passes it on.
  /// The handler also gets the errors of background work that disable the
  /// store.
  virtual void on_read_failure(read_failure_handler handler) {
    on_read_failure_ = std::move(handler);
  }
  [[noreturn]] void fail_read(const error& reason) const {
    if (on_read_failure_)
      on_read_failure_(reason);
    throw read_failure{reason};
  }

private:
  read_failure_handler on_read_failure_;
};

} // namespace queen::persistence
