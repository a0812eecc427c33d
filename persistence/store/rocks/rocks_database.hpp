// An open RocksDB and its directory.

#pragma once

#include "config/error.hpp"
#include "persistence/store/rocks/background_errors.hpp"
#include "persistence/store/rocks/file_listener.hpp"
#include "persistence/store/rocks/flush_gate.hpp"
#include "persistence/store/rocks/rocks_purge.hpp"
#include "persistence/store/rocks/rocks_read_ahead.hpp"
#include "persistence/store/rocks/space_reclaimer.hpp"
#include "persistence/store/shared_resources.hpp"

#include <rocksdb/db.h>

#include <atomic>

namespace queen::persistence {

/// Once it is replaced it stays until its last reader has gone, and then takes
/// its files along.
class rocks_database {
public:
  rocks_database(std::unique_ptr<rocksdb::DB> db, std::string directory,
                 std::shared_ptr<file_listener> files,
                 std::shared_ptr<background_errors> errors,
                 std::shared_ptr<flush_gate> gate);
  ~rocks_database();
  rocks_database(const rocks_database&) = delete;
  rocks_database& operator=(const rocks_database&) = delete;

  rocksdb::DB* operator->() const { return db_.get(); }
  rocksdb::DB* get() const { return db_.get(); }
  void reclaim(const erased_range& erased);
  result<void> purge();
  bool is_purged() const { return purge_.is_done(); }
  /// Only for a store whose successor is durable and has opened, or a trial.
  void discard_on_close() { discarded_ = true; }
  rocks_read_ahead& read_ahead() { return read_ahead_; }
  background_errors& errors() const { return *errors_; }

  /// What a flush would write. Takes about as much CPU time as the flush.
  uint64_t flush_bytes() const;
  /// Errors: as `outcome`, and storage_full, after which the database is
  /// usable.
  result<void> flush();

  /// The error names the directory and, where RocksDB knows it, the file:
  /// damaged when one is missing or fails its checksum, recovery_needed when
  /// intact files are not those of a store, else io_failed.
  result<void> outcome(const rocksdb::Status& status) const {
    return status.ok() ? result<void>{} : failure(status);
  }
  /// The error of a read in [lower, upper) that RocksDB did not report. Reads
  /// the tables of that range to name the file.
  error unreported_failure(std::string_view lower,
                           std::string_view upper) const;

private:
  uint64_t unflushed_bytes() const;
  result<void> check_flush_space() const;
  void adjust_compactions();
  error failure(const rocksdb::Status& status) const;
  bool is_live(const std::string& table_name) const;

  std::unique_ptr<rocksdb::DB> db_;
  const std::string directory_;
  const std::shared_ptr<file_listener> files_;
  const std::shared_ptr<background_errors> errors_;
  const std::shared_ptr<flush_gate> gate_;
  space_reclaimer reclaimer_{*db_};
  rocks_purge purge_{*db_};
  rocks_read_ahead read_ahead_{*db_};
  std::atomic<bool> discarded_{false};
  std::mutex suspended_mutex_;
  std::vector<std::future<rocksdb::Status>> suspended_flushes_;
};

enum class compactions : uint8_t { enabled, disabled };

/// Errors: as open_rocks_store.
result<std::shared_ptr<rocks_database>>
open_rocks_database(const std::string& directory,
                    const shared_resources& shared,
                    compactions mode = compactions::enabled);

} // namespace queen::persistence
