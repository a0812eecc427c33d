#include "actors/query/signature.hpp"

#include "actors/domain/ids.hpp"

#include <algorithm>
#include <cctype>

namespace queen::actors {

namespace {

constexpr size_t signature_bytes_max = 120;
constexpr size_t error_bytes_max = 2048; // bounds the work for one error
constexpr size_t date_bytes = 10;        // 2026-07-30

bool is_digit(char c) {
  return c >= '0' && c <= '9';
}

bool is_alphanumeric(char c) {
  return is_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

bool is_date(std::string_view word) {
  if (word.size() < date_bytes || word[4] != '-' || word[7] != '-')
    return false;
  for (size_t i : {0, 1, 2, 3, 5, 6, 8, 9})
    if (!is_digit(word[i]))
      return false;
  return true;
}

/// A UUID, or a hash in hex.
bool is_id(std::string_view word) {
  constexpr size_t hash_bytes = 16;
  return domain::parse_uuid(word) ||
         (word.size() >= hash_bytes &&
          std::all_of(word.begin(), word.end(),
                      [](unsigned char c) { return std::isxdigit(c) != 0; }) &&
          std::any_of(word.begin(), word.end(), is_digit));
}

bool is_number(std::string_view word) {
  return !word.empty() && std::all_of(word.begin(), word.end(), is_digit);
}

/// Returns the end of the word at `from`, which may contain `separators`.
size_t word_end(std::string_view text, size_t from,
                std::string_view separators) {
  auto position = from;
  while (position < text.size() && (is_alphanumeric(text[position]) ||
                                    separators.contains(text[position])))
    ++position;
  while (position > from && !is_alphanumeric(text[position - 1]))
    --position; // exclude trailing punctuation
  return position;
}

/// Never splits a UTF-8 sequence.
std::string_view first_bytes(std::string_view text, size_t bytes_max) {
  auto end = std::min(text.size(), bytes_max);
  while (end < text.size() && end > 0 && (text[end] & 0xC0) == 0x80)
    --end;
  return text.substr(0, end);
}

} // namespace

std::string signature_of(std::string_view error) {
  error = first_bytes(error, error_bytes_max);
  std::string out;
  for (size_t position = 0;
       position < error.size() && out.size() <= signature_bytes_max;) {
    if (!is_alphanumeric(error[position])) {
      out += error[position++];
      continue;
    }
    // Ids and dates contain punctuation, so try them before plain words.
    auto joined =
      error.substr(position, word_end(error, position, "-") - position);
    auto dated =
      error.substr(position, word_end(error, position, "-:.+") - position);
    auto word =
      error.substr(position, word_end(error, position, "") - position);
    if (is_date(dated)) {
      out += "<date>";
      position += dated.size();
    } else if (is_id(joined)) {
      out += "<id>";
      position += joined.size();
    } else {
      out += is_id(word) ? "<id>" : is_number(word) ? "<n>" : word;
      position += word.size();
    }
  }
  out.resize(first_bytes(out, signature_bytes_max).size());
  return out;
}

} // namespace queen::actors
