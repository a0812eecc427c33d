// JSON helpers for clients. Numbers keep every digit, deep nesting cannot
// overflow the stack, and a field that the broker omits reads as absent.

#pragma once

#include <stdexcept>

#ifndef RAPIDJSON_ASSERT
#define RAPIDJSON_ASSERT_THROWS 1
#define RAPIDJSON_ASSERT(holds)                                                \
  do {                                                                         \
    if (!(holds))                                                              \
      throw std::logic_error("not in this JSON: " #holds);                     \
  } while (false)
#endif
#include <rapidjson/document.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace queen::client {

using json = rapidjson::Document;
using json_value = rapidjson::Value;

/// Returns nullopt for invalid JSON, and stores the cause and offset in
/// `reason`.
std::optional<json> read_json(std::string_view text,
                              std::string* reason = nullptr);

/// Writes numbers as they were read. A number that a double cannot reproduce,
/// such as 0.10 or 1e400, is stored as a string with a marker byte that is
/// invalid in UTF-8, so only these functions may serialize it.
std::string write_json(const json_value& value);
std::string write_indented_json(const json_value& value);

/// Looks up a path such as "messages.pending". Returns null if the value is
/// absent or null.
const json_value* find(const json_value& root, std::string_view dotted_path);
/// Returns a string unquoted, any other value as JSON, and "" if it is absent.
std::string text_at(const json_value& root, std::string_view dotted_path);
std::string text_of(const json_value& value);
double number_at(const json_value& root, std::string_view dotted_path,
                 double fallback = 0);
bool flag_at(const json_value& root, std::string_view dotted_path);
/// Returns an empty array if the value is absent or not an array.
const json_value& list_at(const json_value& root, std::string_view dotted_path);

/// Adds or replaces a member.
void set(json_value& object, std::string_view name, std::string_view text,
         json::AllocatorType& allocator);
void set(json_value& object, std::string_view name, json_value&& value,
         json::AllocatorType& allocator);
json_value copy(const json_value& value, json::AllocatorType& allocator);
/// Returns `text` as a JSON string literal.
std::string quoted(std::string_view text);

} // namespace queen::client
