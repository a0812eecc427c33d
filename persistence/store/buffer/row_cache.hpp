// Small rows that are read by their keys all the time, in one flat piece of
// memory: some twenty bytes each beside the key and the value. Among hundreds
// of thousands a lookup in RocksDB takes 15 µs and more, because the blocks
// that it reads are nowhere near the processor.
//
// The oldest rows make room for new ones, but those that were read meanwhile
// get another round. Otherwise a stream of markers would displace the entities.

#pragma once

#include "persistence/store/buffer/hashed_key.hpp"

#include <boost/unordered/unordered_flat_set.hpp>

#include <bitset>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace queen::persistence {

class row_cache {
public:
  /// Takes rows whose keys begin with one of the letters of `tables`, or all
  /// rows if there is no list. At most 4 GiB; memory is only used as it fills.
  row_cache(size_t bytes_max, const std::optional<std::string>& tables);
  row_cache(const row_cache&) = delete;

  std::optional<std::string_view> find(const hashed_key& key) const;
  /// Whatever it does not take is at least not here afterwards.
  void put(const hashed_key& key, std::string_view value);
  void erase(const hashed_key& key);
  void erase_range(std::string_view begin, std::string_view end);
  void clear();

  bool takes(std::string_view key) const {
    return !key.empty() && tables_[static_cast<uint8_t>(key.front())];
  }
  size_t size() const { return places_.size(); }

private:
  using place = uint32_t; // of a row in `rows_`
  struct lengths {
    uint16_t key : 15, was_read : 1;
    uint16_t value;
  };
  struct slot {
    uint32_t hash; // so that the index can grow without reading the rows
    place at;
  };
  struct by_key {
    using is_transparent = void;
    const row_cache* in;
    size_t operator()(const hashed_key& key) const {
      return static_cast<uint32_t>(key.hash);
    }
    size_t operator()(slot known) const { return known.hash; }
    bool operator()(slot a, slot b) const { return a.at == b.at; }
    bool operator()(const hashed_key& key, slot known) const {
      return static_cast<uint32_t>(key.hash) == known.hash &&
             key.bytes == in->key_at(known.at);
    }
  };

  lengths lengths_at(place at) const;
  std::string_view key_at(place at) const;
  std::string_view value_at(place at) const;
  /// Where as many bytes are free now.
  size_t make_room(size_t bytes);
  /// Returns whether that row was still current.
  bool drop_oldest();
  void keep_rows_in_use();
  void append(const hashed_key& key, std::string_view value);

  const size_t bytes_max_;
  std::bitset<256> tables_;
  // A ring: rows lie one behind the other from the oldest to `next_`, with a
  // gap at its end where the next one did not fit.
  std::unique_ptr<char[]> rows_;
  size_t oldest_ = 0, next_ = 0, filled_ = 0, gap_at_;
  boost::unordered_flat_set<slot, by_key, by_key> places_;
};

} // namespace queen::persistence
