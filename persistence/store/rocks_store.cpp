#include "persistence/store/rocks_store.hpp"

#include "config/ensure.hpp"
#include "persistence/disk/posix_disk.hpp"
#include "persistence/store/read_cancellation.hpp"
#include "persistence/store/rocks/rocks_checkpoint.hpp"
#include "persistence/store/rocks/rocks_database.hpp"
#include "persistence/store/rocks/rocks_keys.hpp"
#include "persistence/store/rocks/rocks_manifest.hpp"
#include "persistence/store/rocks/rocks_read_check.hpp"
#include "persistence/store/rocks/rocks_scrub.hpp"
#include "persistence/store/rocks/rocks_trial.hpp"
#include "persistence/store/rocks/store_generations.hpp"

#include <rocksdb/db.h>
#include <rocksdb/perf_level.h>
#include <rocksdb/write_batch.h>

#include <filesystem>
#include <future>
#include <mutex>
#include <system_error>

namespace queen::persistence {

namespace {

namespace fs = std::filesystem;

rocksdb::Slice slice(std::string_view bytes) {
  return {bytes.data(), bytes.size()};
}

std::string_view view(const rocksdb::Slice& bytes) {
  return {bytes.data(), bytes.size()};
}

class rocks_batch final : public write_batch {
public:
  void put(std::string_view key, std::string_view value) override {
    check(batch_.Put(slice(key), slice(value)));
  }
  void erase(std::string_view key) override {
    check(batch_.Delete(slice(key)));
  }
  void erase_range(std::string_view begin, std::string_view end) override {
    if (begin < end) // RocksDB does not accept an empty range
      check(batch_.DeleteRange(slice(begin), slice(end)));
  }
  void clear() override { batch_.Clear(); }
  size_t bytes() const override { return batch_.GetDataSize(); }
  bool empty() const override { return batch_.Count() == 0; }

  rocksdb::WriteBatch& native() { return batch_; }

private:
  /// Only a batch with a size limit or an unknown column family can refuse.
  static void check(const rocksdb::Status& status) { ENSURE(status.ok()); }

  rocksdb::WriteBatch batch_;
};

class rocks_cursor final : public cursor {
public:
  rocks_cursor(const store& owner, std::shared_ptr<const rocks_database> of,
               std::string_view lower, std::string_view upper)
    : owner_(owner), of_(std::move(of)), lower_(lower), upper_(upper),
      lower_slice_(lower_), upper_slice_(upper_) {
    rocksdb::ReadOptions options;
    options.iterate_lower_bound = &lower_slice_;
    if (!upper_.empty())
      options.iterate_upper_bound = &upper_slice_;
    checked([&] { iterator_.reset((*of_)->NewIterator(options)); });
  }

  void seek(std::string_view key) override {
    checked([&] { iterator_->Seek(slice(key)); });
  }
  void seek_for_prev(std::string_view key) override {
    checked([&] { iterator_->SeekForPrev(slice(key)); });
  }
  void next() override {
    checked([&] { iterator_->Next(); });
  }
  void prev() override {
    checked([&] { iterator_->Prev(); });
  }
  bool valid() const override {
    read_cancellation::check();
    if (iterator_->Valid() && !read_failed_)
      return true;
    if (const auto status = iterator_->status(); !status.ok())
      owner_.fail_read(of_->outcome(status).reason());
    if (read_failed_)
      owner_.fail_read(of_->unreported_failure(lower_, upper_));
    return false;
  }
  std::string_view key() const override { return view(iterator_->key()); }
  std::string_view value() const override { return view(iterator_->value()); }

private:
  template <class Step>
  void checked(Step step) {
    const rocks_read_check reads;
    step();
    read_failed_ = read_failed_ || reads.failed();
  }

  const store& owner_;
  const std::shared_ptr<const rocks_database> of_; // outlives the iterator
  // The iterator keeps pointers to the slices, the slices to the strings.
  const std::string lower_;
  const std::string upper_;
  const rocksdb::Slice lower_slice_;
  const rocksdb::Slice upper_slice_;
  std::unique_ptr<rocksdb::Iterator> iterator_;
  bool read_failed_ = false;
};

class rocks_store final : public store {
public:
  /// With a `tail`, the database is a trial.
  rocks_store(std::shared_ptr<rocks_database> now,
              store_generations generations, std::optional<manifest_tail> tail,
              shared_resources shared)
    : shared_(std::move(shared)), generations_(std::move(generations)),
      tail_(std::move(tail)), now_(std::move(now)) {
    write_options_.disableWAL = true;
  }

  ~rocks_store() override {
    // A report may replace the database, and the next one may fail too.
    for (;;) {
      if (const auto db = now())
        db->errors().set_handler(nullptr);
      std::vector<std::future<void>> running; // awaited after the unlock
      const std::lock_guard lock{guard_};
      running.swap(reports_);
      if (running.empty())
        break;
    }
  }
  rocks_store(const rocks_store&) = delete;
  rocks_store& operator=(const rocks_store&) = delete;

  std::optional<size_estimate> estimate(std::string_view lower,
                                        std::string_view upper) const override {
    const auto db = now();
    const rocksdb::Range range{slice(lower), slice(upper)};
    size_estimate out;
    uint64_t rows = 0;
    (*db)->GetApproximateMemTableStats(range, &rows, &out.memory_bytes);
    const auto done = (*db)->GetApproximateSizes(&range, 1, &out.file_bytes);
    return done.ok() ? out : size_estimate{};
  }

  std::unique_ptr<write_batch> new_batch() const override {
    return std::make_unique<rocks_batch>();
  }

  result<void> write(write_batch& batch) override {
    ENSURE(!tail_); // a trial would lose the write
    // Or each comparison of two keys is counted, for whom nobody asks.
    rocksdb::SetPerfLevel(rocksdb::kDisable);
    // Every batch comes from new_batch(), so the kind is known.
    auto& native = static_cast<rocks_batch&>(batch).native();
    const auto db = now();
    auto written = db->outcome((*db)->Write(write_options_, &native));
    batch.clear();
    return reported(std::move(written));
  }

  std::optional<std::string> get(std::string_view key) const override {
    std::string value;
    const auto db = now();
    const auto status = (*db)->Get(rocksdb::ReadOptions{}, slice(key), &value);
    if (status.IsNotFound())
      return std::optional<std::string>{};
    if (!status.ok())
      fail_read(db->outcome(status).reason());
    return std::optional{std::move(value)};
  }

  // RocksDB keeps what it has unpacked for as long as the slice lives.
  std::optional<shared_row> read(std::string_view key) const override {
    struct pinned {
      std::shared_ptr<const rocks_database> of; // outlives the slice
      rocksdb::PinnableSlice value;
    };
    const auto current = now();
    if (auto known = current->read_ahead().take(key))
      return known;
    rocksdb::SetPerfLevel(rocksdb::kDisable);
    auto row = std::make_shared<pinned>();
    row->of = current;
    const auto& db = *row->of;
    const auto status =
      db->Get(rocksdb::ReadOptions{}, db->DefaultColumnFamily(), slice(key),
              &row->value);
    if (status.IsNotFound())
      return std::optional<shared_row>{};
    if (!status.ok())
      fail_read(db.outcome(status).reason());
    const auto bytes = view(row->value);
    current->read_ahead().on_lookup(key, bytes.size());
    return std::optional{shared_row{std::move(row), bytes}};
  }

  std::unique_ptr<cursor> scan(std::string_view lower,
                               std::string_view upper) const override {
    return std::make_unique<rocks_cursor>(*this, now(), lower, upper);
  }

  std::vector<stored_key> list_keys(std::string_view lower,
                                    std::string_view upper,
                                    size_t limit) const override {
    if (auto slice =
          list_rocks_keys(*now()->get(), lower, upper, limit, SIZE_MAX))
      return std::move(slice->keys);
    return store::list_keys(lower, upper, limit); // which reports read errors
  }

  key_slice list_slice(std::string_view lower, std::string_view upper,
                       size_t limit) const override {
    if (auto slice = list_rocks_keys(*now()->get(), lower, upper, limit, limit))
      return std::move(*slice);
    return store::list_slice(lower, upper, limit);
  }

  void reclaim(const erased_range& erased) override { now()->reclaim(erased); }
  result<void> purge() override { return now()->purge(); }
  bool is_purged() const override { return now()->is_purged(); }

  // Every write goes straight to RocksDB.
  bool needs_drain() const override { return false; }
  result<void> drain() override { return {}; }

  result<void> flush() override {
    const auto db = now(); // a closed database has been flushed
    return db ? reported(db->flush()) : result<void>{};
  }

  // An open starts a new MANIFEST, whose first records list all files. A store
  // does not open without these records, so no cut can remove them.
  result<void> flush_unlogged() override {
    ENSURE(!tail_);
    TRY(flush());
    close();
    use(TRY(open_rocks_database(generations_.newest(), shared_)));
    return {};
  }

  result<std::optional<std::string>>
  confirm_recovery(bool log_covers) override {
    std::optional<std::string> notice;
    if (tail_) {
      const auto directory = generations_.newest();
      const auto fault = describe(directory, *tail_);
      // The log releases entries only once the store's write is durable, so it
      // still has those of a write that never finished.
      if (!log_covers && tail_->type != manifest_tail::kind::unfinished)
        return error{errc::damaged, fault + ", and the log may no longer "
                                            "contain the entries before it"};
      TRY(cut_manifest(directory, *tail_));
      use(TRY(open_rocks_database(directory, shared_)));
      tail_.reset();
      notice = "a torn write was cut, and is replayed from the log: " + fault;
    }
    generations_.remove_replaced();
    return notice;
  }

  result<void> verify() override {
    const auto db = now();
    TRY(reported(check_rocks_manifest((*db)->GetName())));
    return reported(
      db->outcome((*db)->VerifyFileChecksums(rocksdb::ReadOptions{})));
  }

  result<void> scrub(const pacer& pace) const override {
    const auto db = now();
    // A store that a snapshot has replaced should not be kept open for this.
    return reported(scrub_files(
      *db->get(), [&](size_t bytes) { return pace(bytes) && now() == db; }));
  }

  void on_read_failure(read_failure_handler handler) override {
    on_failure_ = handler;
    store::on_read_failure(std::move(handler));
    watch_background(now());
  }

  result<void> checkpoint(const std::string& directory) override {
    const auto db = now();
    TRY(db->flush());
    const auto status = create_rocks_checkpoint(*db->get(), directory);
    // A target that exists is the caller's directory, not a damaged store.
    if (!status.ok() && status.IsInvalidArgument())
      return error{errc::io_failed, directory + ": " + status.ToString()};
    return db->outcome(status);
  }

  result<void> replace_by(const std::string& directory) override {
    std::error_code failed;
    if (!fs::exists(fs::path{directory} / "CURRENT", failed))
      return error{errc::io_failed, directory + ": no snapshot found"};
    ENSURE(!tail_);
    const auto next = generations_.next();
    // This rename is the change: the next open takes the highest number.
    TRY(move(directory, next));
    auto opened = open_rocks_database(next, shared_);
    if (!opened) {
      TRY(move(next, directory));
      return opened.reason();
    }
    generations_.advance();
    use(std::move(*opened));
    return {};
  }

  uint64_t flush_bytes() const override { return now()->flush_bytes(); }

  sizes size() const override {
    const auto db = now();
    sizes now;
    (*db)->GetIntProperty(rocksdb::DB::Properties::kCurSizeAllMemTables,
                          &now.memtable_bytes);
    uint64_t tables = 0, values = 0;
    (*db)->GetIntProperty(rocksdb::DB::Properties::kTotalSstFilesSize, &tables);
    (*db)->GetIntProperty(rocksdb::DB::Properties::kTotalBlobFileSize, &values);
    now.disk_bytes = tables + values;
    return now;
  }

private:
  /// Corruption that a compaction read shows as an error of the next write.
  result<void> reported(result<void> outcome) const {
    if (!outcome && outcome.reason().code == errc::damaged && on_failure_)
      on_failure_(outcome.reason());
    return outcome;
  }

  void close() {
    const auto previous = now();
    previous->errors().set_handler(nullptr);
    const std::lock_guard lock{guard_};
    now_.reset();
  }

  /// Switches to `next`. The previous database goes with its last reader.
  void use(std::shared_ptr<rocks_database> next) {
    const auto previous = now();
    if (previous) {
      previous->errors().set_handler(nullptr);
      previous->discard_on_close();
    }
    {
      const std::lock_guard lock{guard_};
      now_ = next;
    }
    watch_background(next);
  }

  /// The handler gets a thread of its own, because it may close the database,
  /// which waits for RocksDB's threads.
  void watch_background(const std::shared_ptr<rocks_database>& db) {
    if (!on_failure_)
      return;
    db->errors().set_handler([this, failed = std::weak_ptr{db}](
                               const rocksdb::Status& status) {
      const std::lock_guard lock{guard_};
      reports_.push_back(std::async(std::launch::async, [this, failed, status] {
        if (const auto live = now(); live && live == failed.lock())
          on_failure_(live->outcome(status).reason());
      }));
    });
  }

  std::shared_ptr<rocks_database> now() const {
    const std::lock_guard lock{guard_};
    return now_;
  }

  static result<void> move(const std::string& from, const std::string& to) {
    posix_disk disk;
    TRY(disk.rename(from, to));
    for (const auto& path : {to, from})
      TRY(disk.sync_directory(fs::absolute(path).parent_path().string()));
    return {};
  }

  const shared_resources shared_;
  read_failure_handler on_failure_;
  rocksdb::WriteOptions write_options_;
  store_generations generations_;     // the writer's
  std::optional<manifest_tail> tail_; // until the recovery is confirmed
  mutable std::mutex guard_;
  std::shared_ptr<rocks_database> now_;    // null after a failed reopen
  std::vector<std::future<void>> reports_; // at most one for each database
};

} // namespace

result<std::unique_ptr<store>> open_rocks_store(const std::string& directory,
                                                const shared_resources& shared,
                                                store_recovery recovery) {
  auto generations = TRY(store_generations::find(directory));
  const auto newest = generations.newest();
  // Also makes durable that the newest took its place, before the one that it
  // replaced goes.
  if (auto made = posix_disk{}.make_directory(newest); !made)
    return error{errc::io_failed,
                 "store " + directory + ": " + made.reason().detail};
  std::optional<manifest_tail> tail;
  if (recovery == store_recovery::from_log) {
    TRY(remove_trial(newest));
    tail = TRY(read_manifest_tail(newest));
    if (tail && tail->type == manifest_tail::kind::corrupt)
      return error{errc::damaged, describe(newest, *tail)};
  }
  auto opened = TRY(tail ? open_trial(newest, *tail, shared)
                         : open_rocks_database(newest, shared));
  if (recovery == store_recovery::none)
    generations.remove_replaced();
  return std::unique_ptr<store>{std::make_unique<rocks_store>(
    std::move(opened), std::move(generations), std::move(tail), shared)};
}

} // namespace queen::persistence
