#include "config/json/json_writer.hpp"

#include "config/json/json_plain.hpp"
#include "config/json/json_text.hpp"

#include <charconv>

namespace queen {

namespace {

constexpr size_t digits_max = 20; // decimal digits of a 64-bit integer

char* put(char* cursor, std::string_view text) {
  std::memcpy(cursor, text.data(), text.size());
  return cursor + text.size();
}

bool all_plain(std::string_view text) {
  auto plain = [](const char* from, size_t size) {
    return plain_prefix(from, from + size) == size;
  };
  // Check the tail as an overlapping block, which is faster than byte by byte.
  const auto size = text.size();
  return size < 16 ? plain(text.data(), size)
                   : plain(text.data(), size - size % 16) &&
                       plain(text.data() + size - 16, 16);
}

} // namespace

void json_writer::grow(size_t bytes) {
  out_.resize(2 * (used_ + bytes));
}

json_writer& json_writer::name(std::string_view name) {
  text(name);
  *reserve(1) = ':';
  ++used_;
  comma_ = false;
  return *this;
}

json_writer& json_writer::text(std::string_view value) {
  if (!all_plain(value)) {
    std::string quoted;
    append_quoted(quoted, value);
    return raw(quoted);
  }
  char* cursor = before_value(value.size() + 2);
  *cursor++ = '"';
  cursor = put(cursor, value);
  *cursor++ = '"';
  return advance_to(cursor);
}

json_writer& json_writer::number(uint64_t value) {
  char* cursor = before_value(digits_max);
  return advance_to(std::to_chars(cursor, cursor + digits_max, value).ptr);
}

json_writer& json_writer::id(const domain::uuid& value) {
  auto text = domain::text_of(value);
  char* cursor = before_value(text.size() + 2);
  *cursor++ = '"';
  cursor = put(cursor, domain::view_of(text));
  *cursor++ = '"';
  return advance_to(cursor);
}

json_writer& json_writer::time(domain::time_us value) {
  if (value == 0)
    return null();
  if (value != last_time_) {
    last_time_ = value;
    last_time_text_ = domain::iso_text_of(value);
  }
  char* cursor = before_value(last_time_text_.size() + 2);
  *cursor++ = '"';
  cursor = std::copy(last_time_text_.begin(), last_time_text_.end(), cursor);
  *cursor++ = '"';
  return advance_to(cursor);
}

json_writer& json_writer::digits(uint64_t value) {
  char* cursor = before_value(digits_max + 2);
  *cursor++ = '"';
  cursor = std::to_chars(cursor, cursor + digits_max, value).ptr;
  *cursor++ = '"';
  return advance_to(cursor);
}

} // namespace queen
