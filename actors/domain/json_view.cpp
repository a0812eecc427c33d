#include "actors/domain/json_view.hpp"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

namespace queen::domain {

namespace {

constexpr std::string_view escape_letters = "\"\\/bfnrt";
constexpr std::string_view escaped_characters = "\"\\/\b\f\n\r\t";

/// The four hex digits of a \u escape; none: there are fewer.
std::optional<uint32_t> code_unit_at(std::string_view text, size_t at) {
  if (text.size() < at + 4)
    return std::nullopt;
  uint32_t unit = 0;
  const char* begin = text.data() + at;
  auto read = std::from_chars(begin, begin + 4, unit, 16);
  return read.ptr == begin + 4 ? std::optional{unit} : std::nullopt;
}

/// Moves over JSON text and checks it. A method that returns false leaves the
/// position at the offending byte.
class json_cursor {
public:
  explicit json_cursor(std::string_view text) : text_(text) {}

  size_t position() const { return at_; }
  std::string_view since(size_t begin) const {
    return text_.substr(begin, at_ - begin);
  }

  void skip_space() {
    while (peek() == ' ' || peek() == '\n' || peek() == '\r' || peek() == '\t')
      ++at_;
  }

  bool take(char expected) {
    if (peek() != expected)
      return false;
    ++at_;
    return true;
  }

  /// Keeps its own stack, so depth costs no recursion.
  bool skip_value() {
    std::string closers;
    do {
      skip_space();
      bool object = take('{');
      if (object || take('[')) {
        closers.push_back(object ? '}' : ']');
        skip_space();
        if (peek() != closers.back()) {
          if (object && !skip_name())
            return false;
          continue;
        }
      } else if (!skip_scalar()) {
        return false;
      }
      if (!skip_to_next_value(closers))
        return false;
    } while (!closers.empty());
    return true;
  }

  bool skip_string() {
    if (!take('"'))
      return false;
    while (!take('"')) {
      if (static_cast<unsigned char>(peek()) < ' ')
        return false;
      if (text_[at_++] == '\\' && !skip_escape())
        return false;
    }
    return true;
  }

private:
  // NUL is valid nowhere in JSON, so it can stand for the end.
  char peek() const { return at_ < text_.size() ? text_[at_] : '\0'; }

  bool skip_to_next_value(std::string& closers) {
    while (!closers.empty()) {
      skip_space();
      if (!take(closers.back()))
        return take(',') && (closers.back() == ']' || skip_name());
      closers.pop_back();
    }
    return true;
  }

  bool skip_name() {
    skip_space();
    if (!skip_string())
      return false;
    skip_space();
    return take(':');
  }

  bool skip_escape() {
    if (take('u')) {
      if (!code_unit_at(text_, at_))
        return false;
      at_ += 4;
      return true;
    }
    return escape_letters.find(peek()) != std::string_view::npos &&
           take(peek());
  }

  bool skip_scalar() {
    switch (peek()) {
    case '"':
      return skip_string();
    case 't':
      return skip_word("true");
    case 'f':
      return skip_word("false");
    case 'n':
      return skip_word("null");
    default:
      return skip_number();
    }
  }

  bool skip_word(std::string_view word) {
    return std::all_of(word.begin(), word.end(),
                       [this](char letter) { return take(letter); });
  }

  bool skip_number() {
    take('-');
    if (!take('0') && !skip_digits())
      return false;
    if (take('.') && !skip_digits())
      return false;
    if (!take('e') && !take('E'))
      return true;
    if (!take('+'))
      take('-');
    return skip_digits();
  }

  bool skip_digits() {
    auto begin = at_;
    while (peek() >= '0' && peek() <= '9')
      ++at_;
    return at_ != begin;
  }

  std::string_view text_;
  size_t at_ = 0;
};

void append_code_point(std::string& out, uint32_t point) {
  constexpr uint32_t lead_bits[] = {0x00, 0xC0, 0xE0, 0xF0};
  int trailing = (point >= 0x80) + (point >= 0x800) + (point >= 0x10000);
  out += static_cast<char>(lead_bits[trailing] | point >> (6 * trailing));
  while (trailing-- > 0)
    out += static_cast<char>(0x80 | (point >> (6 * trailing) & 0x3F));
}

/// `inner` is the text between the quotes of a valid string.
std::string decode_json_string(std::string_view inner,
                               json_view::surrogates policy) {
  std::string out;
  out.reserve(inner.size());
  for (size_t at = 0; at < inner.size();) {
    if (inner[at] != '\\') {
      out += inner[at++];
      continue;
    }
    if (inner[at + 1] != 'u') {
      out += escaped_characters[escape_letters.find(inner[at + 1])];
      at += 2;
      continue;
    }
    auto point = code_unit_at(inner, at + 2).value_or(0);
    at += 6;
    if (point >> 10 == 0xD800 >> 10 && inner.substr(at).starts_with("\\u"))
      if (auto low = code_unit_at(inner, at + 2).value_or(0);
          low >> 10 == 0xDC00 >> 10) {
        point = 0x10000 + ((point & 0x3FF) << 10) + (low & 0x3FF);
        at += 6;
      }
    if (point >> 11 == 0xD800 >> 11 && policy == json_view::surrogates::replace)
      point = 0xFFFD;
    append_code_point(out, point);
  }
  return out;
}

/// The surrogate whose three bytes begin the text.
std::optional<uint32_t> leading_surrogate(std::string_view text) {
  auto byte = [&](size_t at) -> uint32_t {
    return static_cast<unsigned char>(text[at]);
  };
  if (text.size() < 3 || byte(0) != 0xED || (byte(1) & 0xE0) != 0xA0 ||
      (byte(2) & 0xC0) != 0x80)
    return std::nullopt;
  return 0xD000 | (byte(1) & 0x3F) << 6 | (byte(2) & 0x3F);
}

} // namespace

std::variant<json_view, json_syntax_error>
json_view::parse(std::string_view text) {
  json_cursor cursor{text};
  cursor.skip_space();
  auto begin = cursor.position();
  if (!cursor.skip_value())
    return json_syntax_error{cursor.position()};
  json_view root{cursor.since(begin)};
  cursor.skip_space();
  if (cursor.position() != text.size())
    return json_syntax_error{cursor.position()};
  return root;
}

json_view::type json_view::kind() const {
  switch (text_.front()) {
  case '{':
    return type::object;
  case '[':
    return type::array;
  case '"':
    return type::string;
  case 't':
  case 'f':
    return type::boolean;
  case 'n':
    return type::null;
  default:
    return type::number;
  }
}

/// Calls `visit(name, value)` for each child of a container until it returns
/// false. The name is still escaped, and empty in an array.
template <class Visit>
void json_view::each_child(Visit visit) const {
  bool object = is(type::object);
  json_cursor cursor{text_.substr(1)};
  cursor.skip_space();
  if (cursor.take(object ? '}' : ']'))
    return;
  do {
    cursor.skip_space();
    std::string_view name;
    if (object) {
      auto quote = cursor.position();
      cursor.skip_string();
      name = cursor.since(quote + 1);
      name.remove_suffix(1);
      cursor.skip_space();
      cursor.take(':');
      cursor.skip_space();
    }
    auto begin = cursor.position();
    cursor.skip_value();
    if (!visit(name, json_view{cursor.since(begin)}))
      return;
    cursor.skip_space();
  } while (cursor.take(','));
}

std::optional<json_view> json_view::member(std::string_view name) const {
  std::optional<json_view> last;
  if (is(type::object))
    each_child([&](std::string_view raw_name, json_view value) {
      bool escaped = raw_name.find('\\') != std::string_view::npos;
      if (escaped ? decode_json_string(raw_name, surrogates::keep) == name
                  : raw_name == name)
        last = value;
      return true;
    });
  return last;
}

std::optional<json_view> json_view::element(size_t index) const {
  std::optional<json_view> found;
  if (is(type::array))
    each_child([&](std::string_view, json_view value) {
      if (index-- == 0)
        found = value;
      return !found;
    });
  return found;
}

std::vector<json_view> json_view::elements(size_t limit) const {
  std::vector<json_view> out;
  if (is(type::array) && limit > 0)
    each_child([&](std::string_view, json_view value) {
      out.push_back(value);
      return out.size() < limit;
    });
  return out;
}

std::optional<std::string> json_view::text(surrogates policy) const {
  if (!is(type::string))
    return std::nullopt;
  return decode_json_string(text_.substr(1, text_.size() - 2), policy);
}

bool has_surrogate(std::string_view text) {
  for (; !text.empty(); text.remove_prefix(1))
    if (leading_surrogate(text))
      return true;
  return false;
}

std::string json_quoted(std::string_view text) {
  std::string out = "\"";
  for (; !text.empty(); text.remove_prefix(1)) {
    char next = text.front();
    auto escape = escaped_characters.find(next);
    if (auto surrogate = leading_surrogate(text)) {
      out += fmt::format("\\u{:04X}", *surrogate);
      text.remove_prefix(2);
    } else if (escape != std::string_view::npos && next != '/') {
      out += {'\\', escape_letters[escape]};
    } else if (static_cast<unsigned char>(next) < ' ') {
      out += fmt::format("\\u{:04X}", static_cast<unsigned>(next));
    } else {
      out += next;
    }
  }
  return out + '"';
}

} // namespace queen::domain
