// A Bloom filter over all stored keys of some tables. Most keys that a step
// reads are new, and RocksDB would ask the filter of every file for each.
//
// The owner reports every put, and lists the existing keys slice by slice.
// Until that is done the filter excludes nothing. Erased keys stay in it, so a
// full filter is built again. The first one is small enough for the CPU cache.
// Not thread safe.

#pragma once

#include "persistence/store/buffer/hashed_key.hpp"
#include "persistence/store/store.hpp"

#include <bitset>
#include <cstdlib>
#include <utility>

namespace queen::persistence {

class key_filter {
public:
  /// `tables` are the first bytes of the keys, and must be letters. No memory
  /// is used before the first build.
  key_filter(size_t bytes, std::string tables);

  /// True only if the store does not have the key.
  bool excludes(const hashed_key& key) const;
  void prefetch(const hashed_key& key) const {
    if (phase_ != phase::off && covers(key.bytes))
      __builtin_prefetch(&words_[word_of(key.hash)]);
  }
  /// Call before the key is written.
  void add(const hashed_key& key);
  /// Call when the store was searched for a key that it does not have.
  void count_miss(const hashed_key& key) {
    misses_ += phase_ == phase::building && covers(key.bytes);
  }
  /// The searches since the last call that a finished build would have saved.
  size_t take_misses() { return std::exchange(misses_, 0); }
  /// Call when the store's contents are replaced.
  void invalidate();

  /// Every key that has been added must be in the store, or be added again.
  void begin_build_if_due();
  struct slice {
    uint64_t serial = 0;
    std::string lower, upper;
  };
  /// The keys to list next, if a build is running.
  std::optional<slice> next_slice() const;
  /// Ignores an outdated slice.
  void add_slice(const slice& requested, const key_slice& listed);
  bool has_work() const { return phase_ == phase::building || build_is_due(); }

private:
  enum class phase : uint8_t { off, building, ready };

  bool covers(std::string_view key) const {
    return !key.empty() && covered_[static_cast<uint8_t>(key.front())];
  }
  size_t word_of(uint64_t hash) const { return (hash >> 32) * size_ >> 32; }
  void set_bits(uint64_t hash);
  bool is_full() const;
  bool build_is_due() const;

  const size_t size_max_; // in words
  size_t size_ = 0;
  const std::string tables_;
  std::bitset<256> covered_;
  phase phase_ = phase::off;
  // From calloc, which leaves the zeroing of a large block to its first use.
  std::unique_ptr<uint64_t[], void (*)(void*)> words_{nullptr, std::free};
  uint64_t bits_set_ = 0;
  uint64_t listed_ = 0, added_ = 0; // keys, since the last build began
  size_t misses_ = 0;
  uint64_t serial_ = 0;
  std::string from_; // where the build continues
};

} // namespace queen::persistence
