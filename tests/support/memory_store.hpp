// The state store in memory, for the simulator and for tests of what lies
// above it: an ordered map that forgets at a crash what was not flushed.
//
// A memory_volume stands for what RocksDB keeps on the disk: it holds, by
// directory, what stores flushed there, and outlives them. Checkpoints are
// files on the (simulated) disk itself, so that they can be sent like
// RocksDB's: all rows in one, `rows`.

#pragma once

#include "persistence/disk/disk.hpp"
#include "persistence/store/store.hpp"

#include <map>
#include <mutex>

namespace queen::persistence {

class memory_volume {
public:
  using rows = std::map<std::string, std::string, std::less<>>;

  /// `copies`: where checkpoints go. Null: its stores can make none.
  explicit memory_volume(disk* copies = nullptr) : copies_(copies) {}

  /// The durable rows of a directory, null where nothing was ever flushed.
  std::shared_ptr<const rows> durable(const std::string& directory) const;
  void replace(const std::string& directory, std::shared_ptr<const rows> with);

  /// Errors: io_failed, when there is something in that directory too.
  result<void> write_copy(const std::string& directory, const rows& all);
  /// None when there is no copy. Errors: io_failed, damaged.
  result<std::optional<rows>> read_copy(const std::string& directory) const;
  result<void> remove_copy(const std::string& directory);

private:
  disk* copies_;
  mutable std::mutex guard_;
  std::map<std::string, std::shared_ptr<const rows>> directories_;
};

/// Batches apply in place while no cursor and no flush shares the map, else to
/// a copy of it: a cursor costs nothing and never sees a later write. Cursors
/// end before their store does.
class memory_store : public store {
public:
  /// Begins with what is durable in `directory` of `volume`.
  memory_store(std::shared_ptr<memory_volume> volume, std::string directory);
  /// Begins with these rows, none of them durable.
  memory_store(std::shared_ptr<memory_volume> volume, std::string directory,
               memory_volume::rows with);

  std::unique_ptr<write_batch> new_batch() const override;
  result<void> write(write_batch& batch) override;
  std::optional<std::string> get(std::string_view key) const override;
  std::unique_ptr<cursor> scan(std::string_view lower,
                               std::string_view upper) const override;
  result<void> flush() override;
  /// Memory does not decay: always succeeds.
  result<void> verify() override;

  // It has no write buffer and no files, so no write is ever torn.
  bool needs_drain() const override { return false; }
  result<void> drain() override { return {}; }
  void reclaim(const erased_range&) override {}
  result<void> purge() override { return {}; }
  bool is_purged() const override { return true; }
  result<void> scrub(const pacer&) const override { return {}; }
  result<void> flush_unlogged() override { return flush(); }
  result<std::optional<std::string>> confirm_recovery(bool) override {
    return std::optional<std::string>{};
  }

  result<void> checkpoint(const std::string& directory) override;
  result<void> replace_by(const std::string& directory) override;
  sizes size() const override;

  /// Goes back to the last flush, as a process that died and came back would.
  void crash();

private:
  using rows = memory_volume::rows;

  void load();
  /// The map to write to, which nobody else can see. Call with guard_ held.
  rows& own_rows();

  const std::shared_ptr<memory_volume> volume_;
  const std::string directory_;
  mutable std::mutex guard_; // of what follows
  std::shared_ptr<rows> rows_;
  bool frozen_ = true; // the volume has a share of rows_ too
  uint64_t unflushed_bytes_ = 0;
};

/// As open_rocks_store: a directory with a checkpoint in it opens as a store of
/// its own. Errors: io_failed, damaged.
result<std::unique_ptr<store>>
open_memory_store(std::shared_ptr<memory_volume> volume,
                  const std::string& directory);

} // namespace queen::persistence
