// Read-only access to stored JSON (payloads, headers, values) without building
// a tree. It accepts everything that the request scanner accepts and reads it
// the same way: numbers of any size, unpaired surrogates, any depth, and of
// repeated member names the last one. Views refer into the caller's text.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace queen::domain {

struct json_syntax_error {
  size_t offset = 0; // of the first byte that cannot be there
};

class json_view {
public:
  enum class type : uint8_t { null, boolean, number, string, array, object };
  /// What an unpaired surrogate decodes to: the three bytes that UTF-8 would
  /// give it (distinct from every character, but invalid UTF-8), or U+FFFD.
  enum class surrogates : uint8_t { keep, replace };

  /// Checks the grammar of the whole text, but not its encoding.
  static std::variant<json_view, json_syntax_error>
  parse(std::string_view text);

  type kind() const;
  bool is(type wanted) const { return kind() == wanted; }
  /// The value's own text, without surrounding white space.
  std::string_view raw() const { return text_; }

  /// None: this is no object, or it has no such member.
  std::optional<json_view> member(std::string_view name) const;
  /// None: this is no array, or a shorter one.
  std::optional<json_view> element(size_t index) const;
  /// The first `limit` elements of an array.
  std::vector<json_view> elements(size_t limit) const;
  /// None: this is no string.
  std::optional<std::string> text(surrogates policy = surrogates::keep) const;

private:
  explicit json_view(std::string_view text) : text_(text) {}
  template <class Visit>
  void each_child(Visit visit) const;

  std::string_view text_; // exactly one valid value
};

/// Whether the text holds a surrogate as `surrogates::keep` decodes it.
bool has_surrogate(std::string_view text);
/// The text as a JSON string; the inverse of `json_view::text`.
std::string json_quoted(std::string_view text);

} // namespace queen::domain
