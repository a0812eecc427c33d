// How the domain's values become bytes, in rows and in raft entries alike. Each
// struct lists its fields once, in `describe`, and that list serves both the
// writer and the reader, so the two cannot disagree.
//
//   unsigned numbers  LEB128 (7 bits a byte, low first)
//   times             8 bytes, little-endian
//   texts, payloads   length, bytes
//   uuids             16 bytes
//   optional uuids    0, or 1 and 16 bytes
//   bools, enums      1 byte
//   optional values   0, or 1 and the value
//   lists             count, each value
//   variants          number of the alternative (1; operations.def), its fields
//
// What begins with a format level was written at it, and is read so. A field
// that a later level brings stands at the end of its list as
//
//   field.since(2, x.new_field);
//
// Below that level it is not written and reads as its default, which is named
// behind it where it is not zero or empty.

#pragma once

#include "actors/domain/level_finder.hpp"
#include "actors/domain/operations.hpp"
#include "actors/domain/rows.hpp"
#include "config/ensure.hpp"

#include <boost/endian/conversion.hpp>

#include <bit>
#include <type_traits>

namespace queen::domain {

/// In the place of a string: how long it would be.
struct byte_count {
  size_t total = 0;

  void reserve(size_t) {}
  void push_back(char) { ++total; }
  void append(std::string_view text) { total += text.size(); }
};

template <class Bytes>
class basic_field_writer {
public:
  explicit basic_field_writer(size_t reserve = 0,
                              format_level level = first_level)
    : level_(level) {
    bytes_.reserve(reserve);
  }

  format_level level() const { return level_; }

  void byte(uint8_t value) { bytes_.push_back(static_cast<char>(value)); }

  template <class Number>
  void fixed(Number value) {
    boost::endian::native_to_little_inplace(value);
    raw({reinterpret_cast<const char*>(&value), sizeof value});
  }

  void number(uint64_t value) {
    for (; value >= 0x80; value >>= 7)
      byte(static_cast<uint8_t>(value) | 0x80);
    byte(static_cast<uint8_t>(value));
  }

  void raw(std::string_view text) { bytes_.append(text); }

  void text(std::string_view text) {
    number(text.size());
    raw(text);
  }

  void id(const uuid& value) {
    raw({reinterpret_cast<const char*>(value.bytes.data()), 16});
  }

  // -- what `describe` calls --------------------------------------------------

  void operator()(uint64_t value) { number(value); }
  void operator()(uint32_t value) { number(value); }
  void operator()(time_us value) { fixed(static_cast<uint64_t>(value)); }
  void operator()(bool value) { byte(value); }
  void operator()(const std::string& value) { text(value); }
  void operator()(const slice& value) { text(value.view); }
  void operator()(const uuid& value) { id(value); }
  void operator()(double value) { fixed(std::bit_cast<uint64_t>(value)); }
  // By name: its number shifts when config/errors.def grows.
  void operator()(errc value) { text(to_string(value)); }
  void operator()(subscription_mode value) {
    choice(value, subscription_mode::timestamp);
  }
  template <class T>
  void operator()(const std::optional<T>& value) {
    byte(value.has_value());
    if (value)
      (*this)(*value);
  }
  template <field_list List>
  void operator()(const List& list) {
    number(list.size());
    for (const auto& value : list)
      (*this)(value);
  }
  template <class T>
  requires(std::is_class_v<T> && !field_list<T>) void
  operator()(const T& value) {
    describe(*this, const_cast<T&>(value));
  }

  void version(uint8_t current) { byte(current); }
  template <class Enum>
  void choice(Enum value, Enum /*last*/, Enum /*first*/ = Enum{}) {
    byte(static_cast<uint8_t>(value));
  }
  template <class T>
  void since(format_level first, const T& value) {
    if (level_ >= first)
      (*this)(value);
  }
  template <class T>
  void since(format_level first, const T& value, const T& /*standard*/) {
    since(first, value);
  }
  template <class... Ts>
  void alternative(const std::variant<Ts...>& value) {
    std::visit(
      [this]<class T>(const T& x) {
        ENSURE(level_ >= operation<T>::since);
        byte(operation<T>::number);
        (*this)(x);
      },
      value);
  }
  /// A value with a level of its own: the lowest that can say it.
  template <class T, class Fields>
  void leveled(const T& value, Fields fields) {
    auto outer = std::exchange(level_, level_needed(value));
    byte(level_);
    fields();
    level_ = outer;
  }
  template <class Fields>
  bool readable(Fields fields) {
    fields();
    return true;
  }
  template <class T>
  void pointed(const std::shared_ptr<const T>& value) {
    (*this)(value ? *value : T{});
  }
  void view(std::string_view value, const std::shared_ptr<const void>&) {
    text(value);
  }

  const Bytes& bytes() const { return bytes_; }
  std::string done() { return bytes_.take(); }

private:
  Bytes bytes_;
  format_level level_;
};

using field_writer = basic_field_writer<persistence::row_buffer>;
using field_counter = basic_field_writer<byte_count>;

/// Reads from the front and never past the end. The first thing that does not
/// fit makes everything after it read as zero; `good` tells.
class field_reader {
public:
  /// Slices share `owner`; without one they are copies.
  explicit field_reader(std::string_view bytes,
                        std::shared_ptr<const std::string> owner = nullptr)
    : start_(bytes.data()), rest_(bytes), owner_(std::move(owner)) {}

  format_level level() const { return level_; }
  /// The first byte of what was written at a level.
  void read_level() {
    level_ = byte();
    newer_ = newer_ || level_ > newest_level;
    if (level_ < first_level || level_ > newest_level)
      fail();
  }

  bool good() const { return good_; }
  /// What did not fit is a format version that this build does not know.
  bool newer() const { return newer_; }
  bool done() const { return good_ && rest_.empty(); }
  size_t left() const { return rest_.size(); }
  size_t position() const { return static_cast<size_t>(rest_.data() - start_); }
  void fail() {
    good_ = false;
    rest_ = rest_.substr(rest_.size());
  }

  uint8_t byte() {
    if (rest_.empty()) {
      fail();
      return 0;
    }
    auto value = static_cast<uint8_t>(rest_.front());
    rest_.remove_prefix(1);
    return value;
  }

  template <class Number>
  Number fixed() {
    Number value = 0;
    if (auto bytes = raw(sizeof value); !bytes.empty())
      std::memcpy(&value, bytes.data(), sizeof value);
    return boost::endian::little_to_native(value);
  }

  uint64_t number() {
    uint64_t value = 0;
    for (int shift = 0; shift < 64; shift += 7) {
      uint8_t next = byte();
      if (shift == 63 && next > 1)
        break; // more than 64 bits
      value |= static_cast<uint64_t>(next & 0x7f) << shift;
      if (next < 0x80)
        return value;
    }
    fail();
    return 0;
  }

  std::string_view raw(size_t size) {
    if (rest_.size() < size) {
      fail();
      return {};
    }
    auto bytes = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return bytes;
  }

  std::string_view text() {
    uint64_t size = number();
    if (size > rest_.size()) {
      fail();
      return {};
    }
    return raw(size);
  }

  uuid id() {
    uuid value;
    if (auto bytes = raw(16); !bytes.empty())
      std::memcpy(value.bytes.data(), bytes.data(), 16);
    return value;
  }

  slice piece() { return share(text()); }
  /// Of the reader's own bytes.
  slice share(std::string_view bytes) const {
    return owner_ ? slice{owner_, bytes} : slice::own(std::string{bytes});
  }

  // -- what `describe` calls --------------------------------------------------

  void operator()(uint64_t& value) { value = number(); }
  void operator()(uint32_t& value) {
    uint64_t wide = number();
    if (wide > UINT32_MAX)
      fail();
    value = good_ ? static_cast<uint32_t>(wide) : 0;
  }
  void operator()(time_us& value) {
    value = static_cast<time_us>(fixed<uint64_t>());
  }
  void operator()(bool& value) { value = small(1); }
  void operator()(std::string& value) { value = text(); }
  void operator()(slice& value) { value = piece(); }
  void operator()(uuid& value) { value = id(); }
  void operator()(double& value) {
    value = std::bit_cast<double>(fixed<uint64_t>());
  }
  void operator()(errc& value) { value = errc_named(text()); }
  void operator()(subscription_mode& value) {
    choice(value, subscription_mode::timestamp);
  }
  template <class T>
  void operator()(std::optional<T>& value) {
    if (small(1))
      (*this)(value.emplace());
  }
  /// Grows as values arrive: a count alone makes no room. Each takes a byte at
  /// least.
  template <field_list List>
  void operator()(List& list) {
    uint64_t count = number();
    if (count > left())
      return fail();
    for (; count > 0 && good_; --count)
      (*this)(list.emplace_back());
  }
  template <class T>
  requires(std::is_class_v<T> && !field_list<T>) void operator()(T& value) {
    describe(*this, value);
  }

  void version(uint8_t current) {
    uint8_t written = byte();
    newer_ = newer_ || written > current;
    if (written != current)
      fail();
  }
  template <class Enum>
  void choice(Enum& value, Enum last, Enum first = Enum{}) {
    value = static_cast<Enum>(small(static_cast<uint8_t>(last)));
    if (value < first)
      fail();
  }
  template <class T>
  void since(format_level first, T& value) {
    if (level_ >= first)
      (*this)(value);
  }
  template <class T>
  void since(format_level first, T& value, const T& /*standard*/) {
    since(first, value);
  }
  template <class... Ts>
  void alternative(std::variant<Ts...>& value) {
    auto number = byte();
    if (!(read_if<Ts>(number, value) || ...))
      fail();
  }
  template <class T, class Fields>
  void leveled(T&, Fields fields) {
    auto outer = level_;
    read_level();
    if (good_)
      fields();
    level_ = outer;
  }
  /// Whether this version can read `fields`, the last of what there is to read.
  /// If not, they are passed over.
  template <class Fields>
  bool readable(Fields fields) {
    fields();
    if (good_ || !newer_)
      return true;
    good_ = true;
    newer_ = false;
    return false;
  }
  template <class T>
  void pointed(std::shared_ptr<const T>& value) {
    auto read = std::make_shared<T>();
    (*this)(*read);
    value = std::move(read);
  }
  /// Of the reader's own bytes, which `owner` then shares.
  void view(std::string_view& value, std::shared_ptr<const void>& owner) {
    ENSURE(owner_);
    value = text();
    owner = owner_;
  }

private:
  template <class T, class Variant>
  bool read_if(uint8_t number, Variant& value) {
    if (number != operation<T>::number || level_ < operation<T>::since)
      return false;
    (*this)(value.template emplace<T>());
    return true;
  }

  uint8_t small(uint8_t highest) {
    uint8_t value = byte();
    if (value <= highest)
      return value;
    fail();
    return 0;
  }

  const char* start_;
  std::string_view rest_;
  std::shared_ptr<const std::string> owner_;
  format_level level_ = first_level;
  bool good_ = true;
  bool newer_ = false;
};

/// The bytes of a value that is read back whole by `decode_whole`, after
/// `front` bytes of zeros.
template <class T>
std::string encode_whole(const T& value, size_t front = 0) {
  field_counter size;
  size(value);
  field_writer out{front + size.bytes().total};
  out.raw(std::string(front, '\0'));
  out(value);
  return out.done();
}

/// Slices and views refer into `bytes`. Errors: damaged, format_newer; they
/// name `what` it should have been.
template <class T>
result<T> decode_whole(const std::shared_ptr<const std::string>& bytes,
                       const char* what) {
  field_reader in{*bytes, bytes};
  T value;
  in(value);
  if (in.done())
    return value;
  if (in.newer())
    return error{errc::format_newer,
                 std::string{what} + " of a newer format version"};
  return error{errc::damaged, std::string{what} + " of " +
                                std::to_string(bytes->size()) + " bytes"};
}

} // namespace queen::domain
