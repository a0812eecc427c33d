// Writes JSON into one string: commas, escapes, raw values. Payloads go through
// `raw` and are copied as they are. An answer has hundreds of small pieces, so
// each asks once for room and is then written in place. Functions that run for
// each message are `gnu::flatten`, which makes constants of the names.

#pragma once

#include "actors/domain/ids.hpp"

#include <cstring>
#include <string>
#include <string_view>

namespace queen::net {

class json_writer {
public:
  explicit json_writer(size_t expected = 256) : out_(expected, '\0') {}

  json_writer& begin_object() { return open('{'); }
  json_writer& end_object() { return close('}'); }
  json_writer& begin_array() { return open('['); }
  json_writer& end_array() { return close(']'); }

  /// The name is one of ours and needs no escape.
  json_writer& key(std::string_view name) {
    char* at = room(name.size() + 4);
    *at = ',';
    at += comma_;
    *at++ = '"';
    std::memcpy(at, name.data(), name.size());
    at += name.size();
    *at++ = '"';
    *at++ = ':';
    comma_ = false;
    return wrote(at);
  }

  /// A name that a client chose.
  json_writer& name(std::string_view name);

  json_writer& text(std::string_view value);
  /// JSON text; an empty one is null.
  json_writer& raw(std::string_view json) {
    return members(json.empty() ? "null" : json);
  }
  /// JSON text of members that many objects have in common.
  json_writer& members(std::string_view json) {
    char* at = before_value(json.size());
    std::memcpy(at, json.data(), json.size());
    return wrote(at + json.size());
  }
  json_writer& boolean(bool value) {
    return value ? raw("true") : raw("false");
  }
  json_writer& null() { return raw("null"); }
  json_writer& number(uint64_t value);
  json_writer& id(const domain::uuid& value);
  /// ISO text; 0 is null.
  json_writer& time(domain::time_us value);
  /// Digits in quotes: ids of 64 bits are opaque strings on the wire.
  json_writer& digits(uint64_t value);

  // A member in one line.
  json_writer& text(std::string_view name, std::string_view value) {
    return key(name).text(value);
  }
  /// An empty text is null.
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
    char* at = before_value(1);
    *at++ = bracket;
    comma_ = false;
    return wrote(at);
  }
  json_writer& close(char bracket) {
    char* at = room(1);
    *at++ = bracket;
    comma_ = true;
    return wrote(at);
  }

  /// Where so many bytes can be written.
  char* room(size_t bytes) {
    if (out_.size() - used_ < bytes)
      grow(bytes);
    return out_.data() + used_;
  }
  [[gnu::cold]] void grow(size_t bytes);
  json_writer& wrote(const char* end) {
    used_ = static_cast<size_t>(end - out_.data());
    return *this;
  }
  /// The same, behind the comma that the value needs.
  char* before_value(size_t bytes) {
    char* at = room(bytes + 1);
    *at = ',';
    at += comma_;
    comma_ = true;
    return at;
  }

  std::string out_; // longer than what is written
  size_t used_ = 0;
  bool comma_ = false; // a value ended before
  // Messages that came together were created together.
  domain::time_us last_time_ = 0;
  std::string last_time_text_;
};

} // namespace queen::net
