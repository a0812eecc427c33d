// The characters of JSON strings: UTF-8 and escapes.

#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace queen {

/// Returns the length of the UTF-8 sequence at `cursor`, or 0 if it is invalid.
size_t utf8_length(const char* cursor, const char* end);

/// Compares ASCII case-insensitively. `word` must be in lower case.
bool equals_ignore_case(std::string_view text, std::string_view word);

/// 0 to 15, or -1.
int hex_digit(char c);

/// Decodes the contents of a validated JSON string. Returns nullopt for a lone
/// surrogate, which UTF-8 cannot represent.
std::optional<std::string> unescape(std::string_view raw);
/// Replaces a lone surrogate with U+FFFD.
std::string unescape_lenient(std::string_view raw);
/// Encodes a lone surrogate like a character, in three bytes. The result
/// differs from every valid text, but is not valid UTF-8.
std::string unescape_lossless(std::string_view raw);
/// The inverse of `unescape_lossless`, with quotes. Stored filters are compared
/// as text, so its output must never change.
std::string quote_lossless(std::string_view text);
/// Whether the text holds a surrogate as `unescape_lossless` encodes it.
bool has_surrogate(std::string_view text);

bool is_utf8(std::string_view text);

/// Appends the text as a JSON string with its quotes.
void append_quoted(std::string& out, std::string_view text);

} // namespace queen
