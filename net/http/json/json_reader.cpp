#include "net/http/json/json_reader.hpp"

#include "net/http/json/json_plain.hpp"
#include "net/http/json/json_text.hpp"

#include <boost/container/small_vector.hpp>
#include <boost/container/static_vector.hpp>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstring>
#include <utility>

namespace queen::net {

namespace {

// Nobody sends deeper structures on purpose, and what the broker stores must
// be readable by parsers that recurse.
constexpr size_t depth_max = 512;
// A node costs 28 bytes: a body of 64 MB made of `1,1,1` cannot take a
// gigabyte.
constexpr size_t nodes_max = 4'000'000;
// In place of the bits of an object whose names are escaped, or may repeat.
constexpr uint32_t any_name = UINT32_MAX;

// Of all commands, with a space before and after each.
constexpr std::string_view structures =
#define COMMAND(name, number, since, grows, structures) " " structures
#include "actors/domain/operations.def"
  " ";
constexpr auto structures_max = std::count(structures.begin(), // words, or more
                                           structures.end(), ' ');

constexpr auto structure_names = [] {
  std::array<std::string_view, structures_max> out;
  auto next = out.begin();
  for (size_t from = 0; from < structures.size();) {
    auto end = std::min(structures.find(' ', from), structures.size());
    auto word = structures.substr(from, end - from);
    if (!word.empty() && std::find(out.begin(), next, word) == next)
      *next++ = word;
    from = end + 1;
  }
  return out;
}();

// Editors on Windows write it; RFC 8259 lets a reader skip it.
constexpr std::string_view byte_order_mark = "\xef\xbb\xbf";

bool is_structure(std::string_view name) {
  return !name.empty() &&
         std::find(structure_names.begin(), structure_names.end(), name) !=
           structure_names.end();
}

bool is_space(char c) {
  return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

bool is_digit(char c) {
  return c >= '0' && c <= '9';
}

} // namespace

std::string_view article_of(json_kind kind) {
  switch (kind) {
  case json_kind::null:
    return "null";
  case json_kind::boolean:
    return "a boolean";
  case json_kind::number:
    return "a number";
  case json_kind::string:
    return "a string";
  case json_kind::array:
    return "an array";
  case json_kind::object:
    return "an object";
  }
  return "";
}

/// Walks the text once with its own stack, so depth costs no recursion. The
/// text ends in a NUL (std::string promises it), which stops every loop.
class json_scanner {
public:
  json_scanner(std::string_view text, json_document* document)
    : begin_(text.data()), end_(begin_ + text.size()), at_(begin_),
      document_(document) {
    if (document && text.starts_with(byte_order_mark))
      at_ += byte_order_mark.size();
  }

  [[gnu::flatten]] bool run() {
    do {
      space();
      if (!value() || !after_value())
        return false;
    } while (!frames_.empty());
    space();
    return at_ == end_ || fail("text after the end of the value");
  }

  json_error error() const {
    return {static_cast<size_t>(at_ - begin_),
            at_ >= end_ ? std::string_view{"unexpected end"} : what_};
  }

private:
  static constexpr uint32_t no_node = UINT32_MAX;

  struct frame {
    bool object;
    bool open;     // children are recorded
    uint32_t node; // no_node: not recorded itself
  };

  bool fail(std::string_view what) {
    what_ = what;
    return false;
  }

  void space() {
    while (is_space(*at_))
      ++at_;
  }

  uint32_t position() const { return static_cast<uint32_t>(at_ - begin_); }

  std::string_view raw_key() const {
    return {begin_ + key_begin_, key_end_ - key_begin_};
  }

  uint32_t record(json_kind kind) {
    if (!document_ || (!frames_.empty() && !frames_.back().open))
      return no_node;
    auto& node = document_->nodes_.emplace_back();
    node.kind = kind;
    node.begin = position();
    if (!frames_.empty() && frames_.back().object) {
      node.key_begin = key_begin_;
      node.key_end = key_end_;
      node.key_escaped = key_escaped_;
      ++document_->members_;
      auto& names = document_->nodes_[frames_.back().node].names;
      const auto bit = json_document::bit_of(raw_key());
      names = key_escaped_ || (names & bit) ? any_name : names | bit;
    }
    return static_cast<uint32_t>(document_->nodes_.size() - 1);
  }

  void close(uint32_t node) {
    if (node == no_node)
      return;
    document_->nodes_[node].end = position();
    document_->nodes_[node].next =
      static_cast<uint32_t>(document_->nodes_.size());
  }

  /// Scans a scalar, or enters a container (entered_ is set and no value has
  /// ended yet).
  bool value() {
    entered_ = false;
    if (document_ && document_->nodes_.size() >= nodes_max)
      return fail("too many values");
    switch (*at_) {
    case '{':
      return enter(json_kind::object);
    case '[':
      return enter(json_kind::array);
    case '"': {
      uint32_t node = record(json_kind::string);
      bool escaped = false;
      if (!string(escaped))
        return false;
      if (node != no_node)
        document_->nodes_[node].escaped = escaped;
      close(node);
      return true;
    }
    case 't':
      return word("true", json_kind::boolean);
    case 'f':
      return word("false", json_kind::boolean);
    case 'n':
      return word("null", json_kind::null);
    default:
      return number();
    }
  }

  bool enter(json_kind kind) {
    if (frames_.size() == depth_max)
      return fail("nested too deep");
    bool object = kind == json_kind::object;
    bool open = opens();
    uint32_t node = record(kind);
    frames_.push_back({object, open && node != no_node, node});
    ++at_;
    space();
    if (*at_ == (object ? '}' : ']'))
      return true; // after_value closes it
    entered_ = true;
    return !object || key();
  }

  bool opens() const {
    if (!document_)
      return false;
    if (frames_.empty())
      return true;
    const frame& parent = frames_.back();
    if (!parent.open || !parent.object)
      return parent.open;
    if (!key_escaped_)
      return is_structure(raw_key());
    auto name = unescape(raw_key());
    return name && is_structure(*name);
  }

  /// From behind a value to before the next one, over all that closes.
  bool after_value() {
    if (entered_)
      return true;
    while (!frames_.empty()) {
      space();
      frame& top = frames_.back();
      char closing = top.object ? '}' : ']';
      if (*at_ == closing) {
        ++at_;
        close(top.node);
        frames_.pop_back();
        continue;
      }
      if (*at_ != ',')
        return fail(top.object ? "expected ',' or '}'" : "expected ',' or ']'");
      ++at_;
      if (!top.object)
        return true;
      space();
      return key();
    }
    return true;
  }

  bool key() {
    if (*at_ != '"')
      return fail("expected a member name");
    key_begin_ = position() + 1;
    if (!string(key_escaped_))
      return false;
    key_end_ = position() - 1;
    space();
    if (*at_ != ':')
      return fail("expected ':'");
    ++at_;
    return true;
  }

  bool word(std::string_view text, json_kind kind) {
    uint32_t node = record(kind);
    for (char c : text) {
      if (*at_ != c)
        return fail("invalid value");
      ++at_;
    }
    close(node);
    return true;
  }

  bool number() {
    if (*at_ != '-' && !is_digit(*at_))
      return fail("invalid value");
    uint32_t node = record(json_kind::number);
    if (*at_ == '-')
      ++at_;
    if (!is_digit(*at_))
      return fail("invalid number");
    if (*at_ == '0')
      ++at_;
    else
      digits();
    if (*at_ == '.') {
      ++at_;
      if (!digits())
        return fail("invalid number");
    }
    if (*at_ == 'e' || *at_ == 'E') {
      ++at_;
      if (*at_ == '+' || *at_ == '-')
        ++at_;
      if (!digits())
        return fail("invalid number");
    }
    close(node);
    return true;
  }

  bool digits() {
    if (!is_digit(*at_))
      return false;
    while (is_digit(*at_))
      ++at_;
    return true;
  }

  /// From the opening quote to behind the closing one.
  bool string(bool& escaped) {
    escaped = false;
    ++at_;
    for (;;) {
      at_ += plain_prefix(at_, end_);
      auto c = static_cast<unsigned char>(*at_);
      if (c == '"') {
        ++at_;
        return true;
      }
      if (c == '\\') {
        escaped = true;
        if (!escape())
          return false;
      } else if (c < 0x20) {
        return fail("control character in a string");
      } else {
        size_t length = utf8_length(at_, end_);
        if (length == 0)
          return fail("invalid UTF-8");
        at_ += length;
      }
    }
  }

  bool escape() {
    ++at_;
    switch (*at_) {
    case '"':
    case '\\':
    case '/':
    case 'b':
    case 'f':
    case 'n':
    case 'r':
    case 't':
      ++at_;
      return true;
    case 'u':
      ++at_;
      for (int i = 0; i < 4; ++i, ++at_)
        if (hex_digit(*at_) < 0)
          return fail("invalid \\u escape");
      return true;
    default:
      return fail("invalid escape");
    }
  }

  const char* begin_;
  const char* end_;
  const char* at_;
  json_document* document_; // null: only the check
  boost::container::static_vector<frame, depth_max> frames_;
  uint32_t key_begin_ = 0, key_end_ = 0;
  bool key_escaped_ = false;
  bool entered_ = false;
  std::string_view what_;
};

std::variant<json_document, json_error>
json_document::parse(std::shared_ptr<const std::string> body) {
  json_document document;
  document.body_ = std::move(body);
  if (document.body_->size() >= UINT32_MAX)
    return json_error{0, "body too large"};
  document.nodes_.reserve(
    std::min<size_t>(1024, document.body_->size() / 24 + 8));
  json_scanner scanner{*document.body_, &document};
  if (!scanner.run())
    return scanner.error();
  return document;
}

json_value json_document::root() const {
  return {this, 0};
}

std::string_view json_value::raw() const {
  const auto& n = node();
  return {document_->body_->data() + n.begin, n.end - n.begin};
}

uint32_t json_value::member(std::string_view name) const {
  const char* text = document_->body_->data();
  const auto* nodes = document_->nodes_.data();
  const auto& object = node();
  uint32_t found = 0;
  for (uint32_t i = index_ + 1; i < object.next; i = nodes[i].next) {
    const auto& n = nodes[i];
    bool same = n.key_escaped ? json_value{document_, i}.key() == name
                              : n.key_end - n.key_begin == name.size() &&
                                  text[n.key_begin] == name[0] &&
                                  std::memcmp(text + n.key_begin, name.data(),
                                              name.size()) == 0;
    if (same)
      found = i;
    if (same && object.names != any_name)
      break;
  }
  if (found != 0 && !std::exchange(nodes[found].read, true))
    ++document_->members_read_;
  return found;
}

std::vector<std::string> json_document::unread(size_t most) const {
  std::vector<std::string> out;
  if (members_read_ < members_ && most > 0)
    add_unread(root(), {}, most, out);
  return out;
}

// What nobody looked for is not looked into either.
void json_document::add_unread(const json_value& in, const std::string& where,
                               size_t most,
                               std::vector<std::string>& out) const {
  bool object = in.is(json_kind::object);
  size_t index = 0;
  in.each([&](const json_value& child) {
    auto here =
      object ? child.key().value_or("?") : "[" + std::to_string(index++) + "]";
    if (object && !where.empty())
      here.insert(0, 1, '.');
    here.insert(0, where);
    if (object && !child.node().read)
      out.push_back(std::move(here));
    else
      add_unread(child, here, most, out);
    return out.size() < most;
  });
}

std::optional<std::string> json_value::key() const {
  const auto& n = node();
  auto raw = std::string_view{*document_->body_}.substr(
    n.key_begin, n.key_end - n.key_begin);
  return n.key_escaped ? unescape(raw) : std::string{raw};
}

std::optional<std::string> json_value::text() const {
  if (!is(json_kind::string))
    return std::nullopt;
  auto quoted = raw();
  auto inner = quoted.substr(1, quoted.size() - 2);
  return node().escaped ? unescape(inner) : std::string{inner};
}

std::string json_value::text_lenient() const {
  if (!is(json_kind::string))
    return {};
  auto quoted = raw();
  return unescape_lenient(quoted.substr(1, quoted.size() - 2));
}

std::optional<int64_t> json_value::integer() const {
  auto n = number();
  if (!n)
    return std::nullopt;
  if (n->integral)
    return n->whole;
  // 60.0 and 6e1 are whole as well, as far as a double is exact.
  constexpr double exact = 9007199254740992.0;
  if (n->real != std::floor(n->real) || std::fabs(n->real) > exact)
    return std::nullopt;
  return static_cast<int64_t>(n->real);
}

std::optional<domain::number> json_value::number() const {
  if (!is(json_kind::number))
    return std::nullopt;
  auto digits = raw();
  domain::number n;
  const char* end = digits.data() + digits.size();
  if (digits.find_first_of(".eE") == std::string_view::npos) {
    auto [stop, code] = std::from_chars(digits.data(), end, n.whole);
    if (code == std::errc{} && stop == end)
      return n;
  }
  n.integral = false;
  n.whole = 0;
  auto [stop, code] = std::from_chars(digits.data(), end, n.real);
  if (code == std::errc::result_out_of_range) {
    // Too small is zero, too large is refused; from_chars tells them not apart.
    double magnitude = std::strtod(std::string{digits}.c_str(), nullptr);
    if (std::fabs(magnitude) > 1)
      return std::nullopt;
    n.real = magnitude;
  }
  return n;
}

std::optional<bool> json_value::boolean() const {
  if (!is(json_kind::boolean))
    return std::nullopt;
  return raw() == "true";
}

std::vector<json_value> json_value::children() const {
  std::vector<json_value> all;
  size_t count = 0;
  each([&](json_value) { return ++count > 0; });
  all.reserve(count);
  each([&](json_value child) {
    all.push_back(child);
    return true;
  });
  return all;
}

domain::slice compact(const domain::slice& json) {
  bool quoted = false;
  size_t kept = 0;
  std::string out;
  auto text = json.view;
  for (size_t i = 0; i < text.size(); ++i) {
    char c = text[i];
    if (quoted) {
      if (c == '\\')
        ++i;
      else if (c == '"')
        quoted = false;
    } else if (c == '"') {
      quoted = true;
    } else if (is_space(c)) {
      out.append(text.substr(kept, i - kept));
      kept = i + 1;
    }
  }
  if (kept == 0)
    return json;
  out.append(text.substr(kept));
  return domain::slice::own(std::move(out));
}

bool is_json(std::string_view text) {
  boost::container::small_vector<char, 2048> terminated(
    text.size() + 1, boost::container::default_init);
  *std::copy(text.begin(), text.end(), terminated.data()) = '\0';
  return json_scanner{{terminated.data(), text.size()}, nullptr}.run();
}

} // namespace queen::net
