#include "net/http/json/json_writer.hpp"

#include "net/http/json/json_plain.hpp"
#include "net/http/json/json_text.hpp"

#include <charconv>

namespace queen::net {

namespace {

constexpr size_t digits_max = 20; // of 64 bits

char* put(char* at, std::string_view text) {
  std::memcpy(at, text.data(), text.size());
  return at + text.size();
}

bool all_plain(std::string_view text) {
  auto plain = [](const char* from, size_t size) {
    return plain_prefix(from, from + size) == size;
  };
  // The last sixteen as a block, too: ids would end byte by byte.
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
  *room(1) = ':';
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
  char* at = before_value(value.size() + 2);
  *at++ = '"';
  at = put(at, value);
  *at++ = '"';
  return wrote(at);
}

json_writer& json_writer::number(uint64_t value) {
  char* at = before_value(digits_max);
  return wrote(std::to_chars(at, at + digits_max, value).ptr);
}

json_writer& json_writer::id(const domain::uuid& value) {
  auto text = domain::text_of(value);
  char* at = before_value(text.size() + 2);
  *at++ = '"';
  at = put(at, domain::view_of(text));
  *at++ = '"';
  return wrote(at);
}

json_writer& json_writer::time(domain::time_us value) {
  if (value == 0)
    return null();
  if (value != last_time_) {
    last_time_ = value;
    last_time_text_ = '"' + domain::to_iso(value) + '"';
  }
  return raw(last_time_text_);
}

json_writer& json_writer::digits(uint64_t value) {
  char* at = before_value(digits_max + 2);
  *at++ = '"';
  at = std::to_chars(at, at + digits_max, value).ptr;
  *at++ = '"';
  return wrote(at);
}

} // namespace queen::net
