#include "persistence/store/buffer/key_filter.hpp"

#include "config/ensure.hpp"

#include <bit>

namespace queen::persistence {

namespace {

// A build is repeated only after this many puts for each key that it listed.
constexpr uint64_t puts_per_listed_key = 4;

// A key's four bits share a word, so a lookup misses the CPU cache once.
uint64_t filter_mask(uint64_t hash) {
  uint64_t mask = 0;
  for (int bit = 0; bit < 4; ++bit, hash >>= 6)
    mask |= uint64_t{1} << (hash % 64);
  return mask;
}

} // namespace

key_filter::key_filter(size_t bytes, std::string tables)
  : size_max_(tables.empty() ? 0 : std::min<size_t>(bytes / 8, UINT32_MAX)),
    tables_(std::move(tables)) {
  for (const char table : tables_)
    covered_.set(static_cast<uint8_t>(table));
}

bool key_filter::excludes(const hashed_key& key) const {
  return phase_ == phase::ready && covers(key.bytes) &&
         (filter_mask(key.hash) & ~words_[word_of(key.hash)]) != 0;
}

void key_filter::add(const hashed_key& key) {
  if (!covers(key.bytes))
    return;
  ++added_;
  if (phase_ != phase::off)
    set_bits(key.hash);
}

void key_filter::set_bits(uint64_t hash) {
  auto& word = words_[word_of(hash)];
  const auto missing = filter_mask(hash) & ~word;
  bits_set_ += std::popcount(missing);
  word |= missing;
}

// With three quarters of the bits set, a third of the absent keys pass. One
// that can grow does so at about one in a hundred.
bool key_filter::is_full() const {
  return bits_set_ > size_ * (size_ < size_max_ ? 20 : 48);
}

void key_filter::invalidate() {
  phase_ = phase::off;
  listed_ = 0;
  ++serial_;
}

bool key_filter::build_is_due() const {
  const bool useless =
    phase_ == phase::off || (phase_ == phase::ready && is_full());
  return size_max_ != 0 && useless &&
         (size_ < size_max_ || added_ >= puts_per_listed_key * listed_);
}

void key_filter::begin_build_if_due() {
  if (!build_is_due())
    return;
  size_ = size_ == 0 ? (size_max_ + 31) / 32 : size_max_;
  words_.reset();
  words_.reset(static_cast<uint64_t*>(std::calloc(size_, sizeof(uint64_t))));
  ENSURE(words_);
  phase_ = phase::building;
  bits_set_ = listed_ = added_ = 0;
  from_ = tables_.front();
  ++serial_;
}

std::optional<key_filter::slice> key_filter::next_slice() const {
  if (phase_ != phase::building)
    return std::nullopt;
  return slice{serial_, from_, {static_cast<char>(from_.front() + 1)}};
}

void key_filter::add_slice(const slice& requested, const key_slice& listed) {
  if (requested.serial != serial_)
    return;
  ++serial_;
  for (const auto& stored : listed.keys)
    set_bits(hashed_key{stored.key}.hash);
  listed_ += listed.keys.size();
  if (is_full())
    phase_ = phase::off; // the store has too many keys
  else if (listed.end != requested.upper)
    from_ = listed.end;
  else if (from_.front() == tables_.back())
    phase_ = phase::ready;
  else
    from_ = tables_[tables_.find(from_.front()) + 1];
}

} // namespace queen::persistence
