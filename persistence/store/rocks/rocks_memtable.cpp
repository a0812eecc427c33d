#include "persistence/store/rocks/rocks_memtable.hpp"

#include "config/ensure.hpp"
#include "persistence/store/rocks/sorted_runs.hpp"

#include <atomic>
#include <utility>

namespace queen::persistence {

namespace {

using rep_iterator = rocksdb::MemTableRep::Iterator;

class run_iterator : public rep_iterator {
public:
  explicit run_iterator(sorted_runs& runs) : cursor_(runs.take_snapshot()) {}

  bool Valid() const override { return cursor_.entry() != nullptr; }
  const char* key() const override { return cursor_.entry(); }
  void Next() override { cursor_.next(); }
  void Prev() override { cursor_.prev(); }
  void Seek(const rocksdb::Slice& key, const char* entry) override {
    cursor_.seek(entry ? internal_key_of(entry) : key.ToStringView());
  }
  void SeekForPrev(const rocksdb::Slice& key, const char* entry) override {
    cursor_.seek_for_prev(entry ? internal_key_of(entry) : key.ToStringView());
  }
  void SeekToFirst() override { cursor_.seek_to_first(); }
  void SeekToLast() override { cursor_.seek_to_last(); }

private:
  run_cursor cursor_;
};

/// RocksDB expects this in its arena, which is not public, and calls only the
/// destructor. The thread frees the memory when it destroys the next one.
class arena_iterator final : public run_iterator {
public:
  using run_iterator::run_iterator;
  ~arena_iterator() override {
    struct deallocate {
      void operator()(void* memory) const { ::operator delete(memory); }
    };
    thread_local std::unique_ptr<void, deallocate> retired;
    retired.reset(this);
  }
};

/// Lent to `MemTableRep::Get`, which alone can read a lookup key, and which
/// never deletes the iterator that it asks for.
class lookup_iterator final : public run_iterator {
public:
  static inline thread_local lookup_iterator* offered = nullptr;

  using run_iterator::run_iterator;
  ~lookup_iterator() override { ENSURE(returned); }

  bool returned = false;
};

class run_memtable final : public rocksdb::MemTableRep {
public:
  using MemTableRep::MemTableRep;

  void Insert(rocksdb::KeyHandle entry) override {
    runs_.insert(static_cast<memtable_entry>(entry));
    count_.store(count_.load(std::memory_order_relaxed) + 1,
                 std::memory_order_relaxed);
  }
  bool Contains(const char* entry) const override {
    run_cursor entries{runs_.take_snapshot()};
    entries.seek(internal_key_of(entry));
    return entries.entry() &&
           internal_key_of(entries.entry()) == internal_key_of(entry);
  }
  void Get(const rocksdb::LookupKey& key, void* state,
           bool (*visit)(void*, const char*)) override {
    lookup_iterator entries{runs_};
    lookup_iterator::offered = &entries;
    MemTableRep::Get(key, state, visit);
    lookup_iterator::offered = nullptr;
    entries.returned = true;
  }
  Iterator* GetIterator(rocksdb::Arena* arena) override {
    if (arena)
      return new arena_iterator{runs_};
    if (lookup_iterator::offered)
      return std::exchange(lookup_iterator::offered, nullptr);
    return new run_iterator{runs_};
  }

  uint64_t ApproximateNumEntries(const rocksdb::Slice& from,
                                 const rocksdb::Slice& to) override {
    run_cursor entries{runs_.take_snapshot()};
    entries.seek(from.ToStringView());
    const auto first = entries.rank();
    entries.seek(to.ToStringView());
    return std::max(first, entries.rank()) - first;
  }
  size_t ApproximateMemoryUsage() override {
    return count_.load(std::memory_order_relaxed) * sizeof(memtable_entry);
  }

private:
  mutable sorted_runs runs_;
  std::atomic<size_t> count_ = 0;
};

class run_memtable_factory final : public rocksdb::MemTableRepFactory {
public:
  using MemTableRepFactory::CreateMemTableRep;
  rocksdb::MemTableRep*
  CreateMemTableRep(const rocksdb::MemTableRep::KeyComparator&,
                    rocksdb::Allocator* allocator,
                    const rocksdb::SliceTransform*, rocksdb::Logger*) override {
    return new run_memtable{allocator}; // RocksDB deletes it
  }
  const char* Name() const override { return "sorted_runs"; }
};

} // namespace

std::shared_ptr<rocksdb::MemTableRepFactory> sorted_run_memtables() {
  return std::make_shared<run_memtable_factory>();
}

} // namespace queen::persistence
