// The characters of JSON strings: UTF-8 and escapes.

#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace queen::net {

/// The length of the UTF-8 sequence at `at`, 0 when it is none.
size_t utf8_length(const char* at, const char* end);

/// Whether `text` is the word, in any case; `word` is in lower case.
bool is_word(std::string_view text, std::string_view word);

/// 0 to 15, or -1.
int hex_digit(char c);

/// The inside of a checked JSON string, decoded; nullopt for a surrogate
/// without its pair, which no UTF-8 text can hold.
std::optional<std::string> unescape(std::string_view raw);
std::string unescape_lenient(std::string_view raw);

bool is_utf8(std::string_view text);

/// Appends the text as a JSON string with its quotes.
void append_quoted(std::string& out, std::string_view text);

} // namespace queen::net
