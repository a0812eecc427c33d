// Small rows that are read by their keys all the time, in one flat piece of
// memory: some ten bytes each beside the key and the value. Among hundreds of
// thousands a lookup in RocksDB takes 15 µs and more, because the blocks that
// it reads are nowhere near the processor.
//
// The oldest rows make room for new ones; a row that is still in use comes back
// with its next read or write.

#pragma once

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

  std::optional<std::string_view> find(std::string_view key) const;
  /// Whatever it does not take is at least not here afterwards.
  void put(std::string_view key, std::string_view value);
  void erase(std::string_view key);
  void erase_range(std::string_view begin, std::string_view end);
  void clear();

  bool takes(std::string_view key) const {
    return !key.empty() && tables_[static_cast<uint8_t>(key.front())];
  }
  size_t size() const { return places_.size(); }

private:
  using place = uint32_t; // of a row in `rows_`
  struct lengths {
    uint16_t key, value;
  };
  struct by_key {
    using is_transparent = void;
    const row_cache* in;
    size_t operator()(std::string_view key) const;
    size_t operator()(place at) const { return (*this)(in->key_at(at)); }
    bool operator()(place a, place b) const { return a == b; }
    bool operator()(std::string_view key, place at) const {
      return key == in->key_at(at);
    }
    bool operator()(place at, std::string_view key) const {
      return key == in->key_at(at);
    }
  };

  lengths lengths_at(place at) const;
  std::string_view key_at(place at) const;
  std::string_view value_at(place at) const;
  /// Where as many bytes are free now.
  size_t make_room(size_t bytes);
  void drop_oldest();

  const size_t bytes_max_;
  std::bitset<256> tables_;
  // A ring: rows lie one behind the other from the oldest to `next_`, with a
  // gap at its end where the next one did not fit.
  std::unique_ptr<char[]> rows_;
  size_t oldest_ = 0, next_ = 0, filled_ = 0, gap_at_;
  boost::unordered_flat_set<place, by_key, by_key> places_;
};

} // namespace queen::persistence
