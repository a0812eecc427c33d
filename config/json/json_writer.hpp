// Streaming JSON writer. Payloads go through `raw` and are copied verbatim. A
// response consists of hundreds of small pieces, so each piece checks the
// capacity once and is written in place. Per-message callers are marked
// `gnu::flatten`, which turns member names into constants.

#pragma once

#include "config/scalars.hpp"

#include <cstring>
#include <string>
#include <string_view>

namespace queen {

class json_writer {
public:
  explicit json_writer(size_t expected = 256) : out_(expected, '\0') {}

  json_writer& begin_object() { return open('{'); }
  json_writer& end_object() { return close('}'); }
  json_writer& begin_array() { return open('['); }
  json_writer& end_array() { return close(']'); }

  /// Writes a member name that is known to need no escaping.
  json_writer& key(std::string_view name) {
    char* cursor = reserve(name.size() + 4);
    *cursor = ',';
    cursor += comma_;
    *cursor++ = '"';
    std::memcpy(cursor, name.data(), name.size());
    cursor += name.size();
    *cursor++ = '"';
    *cursor++ = ':';
    comma_ = false;
    return advance_to(cursor);
  }

  /// Writes a member name that may need escaping.
  json_writer& name(std::string_view name);

  json_writer& text(std::string_view value);
  /// Writes JSON text verbatim, or null if it is empty.
  json_writer& raw(std::string_view json) {
    return members(json.empty() ? "null" : json);
  }
  /// Writes preformatted members that many objects share.
  json_writer& members(std::string_view json) {
    char* cursor = before_value(json.size());
    std::memcpy(cursor, json.data(), json.size());
    return advance_to(cursor + json.size());
  }
  json_writer& boolean(bool value) {
    return value ? raw("true") : raw("false");
  }
  json_writer& null() { return raw("null"); }
  json_writer& number(uint64_t value);
  json_writer& id(const domain::uuid& value);
  /// Writes an ISO 8601 time, or null for 0.
  json_writer& time(domain::time_us value);
  /// Writes a quoted number. 64-bit ids are opaque strings on the wire.
  json_writer& digits(uint64_t value);

  // Shorthands for a key and its value.
  json_writer& text(std::string_view name, std::string_view value) {
    return key(name).text(value);
  }
  /// Writes null for an empty string.
  json_writer& text_or_null(std::string_view name, std::string_view value) {
    return value.empty() ? key(name).null() : key(name).text(value);
  }
  json_writer& raw(std::string_view name, std::string_view json) {
    return key(name).raw(json);
  }
  json_writer& boolean(std::string_view name, bool value) {
    return key(name).boolean(value);
  }
  json_writer& null(std::string_view name) { return key(name).null(); }
  json_writer& number(std::string_view name, uint64_t value) {
    return key(name).number(value);
  }
  json_writer& id(std::string_view name, const domain::uuid& value) {
    return key(name).id(value);
  }
  /// A nil id is null.
  json_writer& id_or_null(std::string_view name, const domain::uuid& value) {
    return value.nil() ? key(name).null() : key(name).id(value);
  }
  json_writer& time(std::string_view name, domain::time_us value) {
    return key(name).time(value);
  }
  json_writer& digits(std::string_view name, uint64_t value) {
    return key(name).digits(value);
  }

  std::string take() {
    out_.resize(used_);
    return std::move(out_);
  }

private:
  json_writer& open(char bracket) {
    char* cursor = before_value(1);
    *cursor++ = bracket;
    comma_ = false;
    return advance_to(cursor);
  }
  json_writer& close(char bracket) {
    char* cursor = reserve(1);
    *cursor++ = bracket;
    comma_ = true;
    return advance_to(cursor);
  }

  /// Returns a pointer to at least `bytes` writable bytes.
  char* reserve(size_t bytes) {
    if (out_.size() - used_ < bytes)
      grow(bytes);
    return out_.data() + used_;
  }
  [[gnu::cold]] void grow(size_t bytes);
  json_writer& advance_to(const char* end) {
    used_ = static_cast<size_t>(end - out_.data());
    return *this;
  }
  /// Like `reserve`, but first writes a comma if one is needed.
  char* before_value(size_t bytes) {
    char* cursor = reserve(bytes + 1);
    *cursor = ',';
    cursor += comma_;
    comma_ = true;
    return cursor;
  }

  std::string out_; // only the first `used_` bytes are valid
  size_t used_ = 0;
  bool comma_ = false; // the next value needs a comma
  // Caches the last time written, since messages of a batch share theirs.
  domain::time_us last_time_ = 0;
  domain::iso_text last_time_text_{};
};

} // namespace queen
