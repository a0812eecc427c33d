// JSON that stays text. Payloads pass through unchanged, whatever their depth,
// numbers or escapes; nothing here builds a tree or recurses.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace queen::client {

/// Whether `text` is exactly one JSON value in UTF-8.
bool is_json(std::string_view text);

/// A value inside a text that `is_json` accepts and that outlives the view.
class json_view {
public:
  json_view() = default; // absent
  explicit json_view(std::string_view text);

  std::string_view text() const { return text_; }
  bool is_absent() const { return text_.empty(); }
  bool is_null() const { return text_.empty() || text_ == "null"; }
  bool is_true() const { return text_ == "true"; }
  bool is_object() const { return text_.starts_with('{'); }
  bool is_array() const { return text_.starts_with('['); }

  /// Absent unless this is an object with that member.
  json_view operator[](std::string_view name) const;
  std::vector<std::pair<std::string, json_view>> members() const;
  std::vector<json_view> elements() const;
  /// A string decoded, "" for null or absent, anything else as its text.
  std::string string() const;
  std::optional<int64_t> integer() const;

private:
  std::string_view text_;
};

} // namespace queen::client
