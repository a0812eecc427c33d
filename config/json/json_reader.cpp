#include "config/json/json_reader.hpp"

#include "config/json/json_plain.hpp"
#include "config/json/json_text.hpp"

#include <boost/container/small_vector.hpp>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstring>
#include <utility>

namespace queen {

namespace {

// Stored payloads must stay readable by recursive parsers.
constexpr size_t depth_max = 512;
// A node takes 28 bytes. Without a limit, a 64 MB body of `1,1,1` would need a
// gigabyte.
constexpr size_t nodes_max = 4'000'000;
// Replaces the name filter of an object that has an escaped member name.
constexpr uint32_t any_name = UINT32_MAX;
constexpr uint32_t name_may_repeat = uint32_t{1} << 31;

// Windows editors write it, and RFC 8259 allows a parser to ignore it.
constexpr std::string_view byte_order_mark = "\xef\xbb\xbf";

/// Member names are too short to repay a call of memcmp.
bool same_bytes(const char* bytes, std::string_view name) {
  auto same_word = [&](size_t at) {
    return std::memcmp(bytes + at, name.data() + at, 4) == 0;
  };
  if (name.size() < 4)
    return name == std::string_view{bytes, name.size()};
  for (size_t at = 0; at + 4 < name.size(); at += 4)
    if (!same_word(at))
      return false;
  return same_word(name.size() - 4);
}

/// Out of line, because its string would slow down the caller's loop.
[[gnu::noinline, gnu::cold]] bool has_name(json_value member,
                                           std::string_view name) {
  return member.key() == name;
}

bool is_space(char c) {
  return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

bool is_digit(char c) {
  return c >= '0' && c <= '9';
}

} // namespace

std::string_view describe_kind(json_kind kind) {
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

/// Which values of stored text are recorded.
struct json_document::stored_scope {
  size_t depth = 0;
  const std::vector<std::string>* path = nullptr; // null: all values to `depth`
};

/// Scans the text once, with an explicit stack instead of recursion. The text
/// must end in a NUL byte, which terminates every loop.
class json_scanner {
public:
  /// Without a `stored` scope the text is a request.
  json_scanner(std::string_view text, json_document* document,
               const json_document::stored_scope* stored = nullptr)
    : begin_(text.data()), end_(begin_ + text.size()), cursor_(begin_),
      document_(document), stored_(stored) {
    if (document && !stored && text.starts_with(byte_order_mark))
      cursor_ += byte_order_mark.size();
  }

  [[gnu::flatten]] bool run() {
    do {
      space();
      if (!value() || !after_value())
        return false;
    } while (!frames_.empty());
    space();
    return cursor_ == end_ || fail("text after the end of the value");
  }

  json_error error() const {
    return {static_cast<size_t>(cursor_ - begin_),
            cursor_ >= end_ ? std::string_view{"unexpected end"} : message_};
  }

private:
  static constexpr uint32_t no_node = UINT32_MAX;

  struct frame {
    bool object;
    bool open;             // children are recorded
    uint32_t node;         // no_node: not recorded itself
    uint32_t elements = 0; // of an array on a path: how many have begun
  };

  bool fail(std::string_view message) {
    message_ = message;
    return false;
  }

  void space() {
    while (is_space(*cursor_))
      ++cursor_;
  }

  uint32_t position() const { return static_cast<uint32_t>(cursor_ - begin_); }

  std::string_view raw_key() const {
    return {begin_ + key_begin_, key_end_ - key_begin_};
  }

  /// Whether the value that begins here is the path's next step. Call it once
  /// per value.
  bool follows_path() {
    frame& parent = frames_.back();
    const std::string& step = (*stored_->path)[frames_.size() - 1];
    if (parent.object)
      return key_escaped_ ? unescape_lossless(raw_key()) == step
                          : raw_key() == step;
    uint32_t index = 0;
    const char* end = step.data() + step.size();
    auto [stop, code] = std::from_chars(step.data(), end, index);
    return code == std::errc{} && stop == end && parent.elements++ == index;
  }

  uint32_t record(json_kind kind) {
    if (!document_ || (!frames_.empty() && !frames_.back().open))
      return no_node;
    if (stored_ && stored_->path && !frames_.empty()) {
      if (!follows_path())
        return no_node;
      // One node per step: a repeated member replaces the earlier one.
      document_->nodes_.resize(frames_.size());
    }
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
      names |= key_escaped_ ? any_name : (names & bit) ? name_may_repeat : bit;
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

  /// Scans a scalar, or enters a container and sets `entered_`.
  bool value() {
    entered_ = false;
    if (document_ && document_->nodes_.size() >= nodes_max)
      return fail("too many values");
    switch (*cursor_) {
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
    if (frames_.size() == depth_max && !stored_)
      return fail("nested too deep");
    bool object = kind == json_kind::object;
    bool open = opens();
    uint32_t node = record(kind);
    frames_.push_back({object, open && node != no_node, node});
    ++cursor_;
    space();
    if (*cursor_ == (object ? '}' : ']'))
      return true; // after_value closes it
    entered_ = true;
    return !object || key();
  }

  bool opens() const {
    if (!document_)
      return false;
    if (stored_)
      return frames_.size() < stored_->depth;
    if (frames_.empty())
      return true;
    const frame& parent = frames_.back();
    if (!parent.open || !parent.object)
      return parent.open;
    if (!key_escaped_)
      return document_->is_structure_(raw_key());
    auto name = unescape(raw_key());
    return name && document_->is_structure_(*name);
  }

  /// Advances to the next value, closing containers on the way.
  bool after_value() {
    if (entered_)
      return true;
    while (!frames_.empty()) {
      space();
      frame& top = frames_.back();
      char closing = top.object ? '}' : ']';
      if (*cursor_ == closing) {
        ++cursor_;
        close(top.node);
        frames_.pop_back();
        continue;
      }
      if (*cursor_ != ',')
        return fail(top.object ? "expected ',' or '}'" : "expected ',' or ']'");
      ++cursor_;
      if (!top.object)
        return true;
      space();
      return key();
    }
    return true;
  }

  bool key() {
    if (*cursor_ != '"')
      return fail("expected a member name");
    key_begin_ = position() + 1;
    if (!string(key_escaped_))
      return false;
    key_end_ = position() - 1;
    space();
    if (*cursor_ != ':')
      return fail("expected ':'");
    ++cursor_;
    return true;
  }

  bool word(std::string_view text, json_kind kind) {
    uint32_t node = record(kind);
    for (char c : text) {
      if (*cursor_ != c)
        return fail("invalid value");
      ++cursor_;
    }
    close(node);
    return true;
  }

  bool number() {
    if (*cursor_ != '-' && !is_digit(*cursor_))
      return fail("invalid value");
    uint32_t node = record(json_kind::number);
    if (*cursor_ == '-')
      ++cursor_;
    if (!is_digit(*cursor_))
      return fail("invalid number");
    if (*cursor_ == '0')
      ++cursor_;
    else
      digits();
    if (*cursor_ == '.') {
      ++cursor_;
      if (!digits())
        return fail("invalid number");
    }
    if (*cursor_ == 'e' || *cursor_ == 'E') {
      ++cursor_;
      if (*cursor_ == '+' || *cursor_ == '-')
        ++cursor_;
      if (!digits())
        return fail("invalid number");
    }
    close(node);
    return true;
  }

  bool digits() {
    if (!is_digit(*cursor_))
      return false;
    while (is_digit(*cursor_))
      ++cursor_;
    return true;
  }

  /// Scans from the opening quote past the closing quote.
  bool string(bool& escaped) {
    escaped = false;
    ++cursor_;
    for (;;) {
      cursor_ += plain_prefix(cursor_, end_);
      auto c = static_cast<unsigned char>(*cursor_);
      if (c == '"') {
        ++cursor_;
        return true;
      }
      if (c == '\\') {
        escaped = true;
        if (!escape())
          return false;
      } else if (c < 0x20) {
        return fail("control character in a string");
      } else {
        size_t length = stored_ ? 1 : utf8_length(cursor_, end_);
        if (length == 0)
          return fail("invalid UTF-8");
        cursor_ += length;
      }
    }
  }

  bool escape() {
    ++cursor_;
    switch (*cursor_) {
    case '"':
    case '\\':
    case '/':
    case 'b':
    case 'f':
    case 'n':
    case 'r':
    case 't':
      ++cursor_;
      return true;
    case 'u':
      ++cursor_;
      for (int i = 0; i < 4; ++i, ++cursor_)
        if (hex_digit(*cursor_) < 0)
          return fail("invalid \\u escape");
      return true;
    default:
      return fail("invalid escape");
    }
  }

  const char* begin_;
  const char* end_;
  const char* cursor_;
  json_document* document_; // null: validate only
  const json_document::stored_scope* stored_;
  boost::container::small_vector<frame, depth_max> frames_;
  uint32_t key_begin_ = 0, key_end_ = 0;
  bool key_escaped_ = false;
  bool entered_ = false;
  std::string_view message_;
};

std::variant<json_document, json_error>
json_document::parse(std::shared_ptr<const std::string> body,
                     member_filter is_structure) {
  return scan(std::move(body), nullptr, is_structure);
}

std::variant<json_document, json_error>
json_document::parse_stored(std::shared_ptr<const std::string> text,
                            size_t depth) {
  const stored_scope scope{depth, nullptr};
  return scan(std::move(text), &scope);
}

std::variant<json_document, json_error>
json_document::parse_path(std::shared_ptr<const std::string> text,
                          const std::vector<std::string>& path) {
  const stored_scope scope{path.size(), &path};
  return scan(std::move(text), &scope);
}

std::variant<json_document, json_error>
json_document::scan(std::shared_ptr<const std::string> text,
                    const stored_scope* scope, member_filter is_structure) {
  json_document document;
  document.is_structure_ = is_structure;
  document.body_ = std::move(text);
  if (document.body_->size() >= UINT32_MAX)
    return json_error{0, "body too large"};
  const bool has_path = scope && scope->path;
  document.path_steps_ = has_path ? scope->depth : 0;
  document.nodes_.reserve(
    has_path ? scope->depth + 1
             : std::min<size_t>(1024, document.body_->size() / 24 + 8));
  json_scanner scanner{*document.body_, &document, scope};
  if (!scanner.run())
    return scanner.error();
  return document;
}

json_value json_document::root() const {
  return {this, 0};
}

std::optional<json_value> json_document::at_path() const {
  if (nodes_.size() <= path_steps_)
    return std::nullopt;
  return json_value{this, static_cast<uint32_t>(path_steps_)};
}

std::string_view json_value::raw() const {
  const auto& entry = node();
  return {document_->body_->data() + entry.begin, entry.end - entry.begin};
}

uint32_t json_value::member(std::string_view name) const {
  const char* text = document_->body_->data();
  const auto* nodes = document_->nodes_.data();
  const auto& object = node();
  uint32_t found = 0;
  for (uint32_t i = index_ + 1; i < object.next; i = nodes[i].next) {
    const auto& entry = nodes[i];
    bool same = entry.key_escaped
                  ? has_name(json_value{document_, i}, name)
                  : entry.key_end - entry.key_begin == name.size() &&
                      same_bytes(text + entry.key_begin, name);
    if (same)
      found = i;
    if (same && !(object.names & name_may_repeat))
      break;
  }
  if (found != 0 && !std::exchange(nodes[found].read, true))
    ++document_->members_read_;
  return found;
}

void json_value::mark_read() const {
  for (uint32_t i = index_; i < node().next; ++i) {
    const auto& entry = document_->nodes_[i];
    const bool is_member = entry.key_begin != 0;
    if (is_member && !std::exchange(entry.read, true))
      ++document_->members_read_;
  }
}

void json_value::mark_read(std::span<const std::string_view> names) const {
  each([names](json_value member) {
    if (!member.node().read &&
        std::ranges::contains(names, member.key().value_or("")))
      member.mark_read();
    return true;
  });
}

std::vector<std::string> json_document::unread(size_t limit) const {
  std::vector<std::string> out;
  if (members_read_ < members_ && limit > 0)
    add_unread(root(), {}, limit, out);
  return out;
}

// An unread member is reported as a whole, without its children.
void json_document::add_unread(const json_value& container,
                               const std::string& path, size_t limit,
                               std::vector<std::string>& out) const {
  bool object = container.is(json_kind::object);
  size_t index = 0;
  container.each([&](const json_value& child) {
    auto child_path =
      object ? child.key().value_or("?") : "[" + std::to_string(index++) + "]";
    if (object && !path.empty())
      child_path.insert(0, 1, '.');
    child_path.insert(0, path);
    if (object && !child.node().read)
      out.push_back(std::move(child_path));
    else
      add_unread(child, child_path, limit, out);
    return out.size() < limit;
  });
}

std::optional<std::string> json_value::key() const {
  const auto& entry = node();
  auto raw = std::string_view{*document_->body_}.substr(
    entry.key_begin, entry.key_end - entry.key_begin);
  return entry.key_escaped ? unescape(raw) : std::string{raw};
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

std::optional<std::string> json_value::text_lossless() const {
  if (!is(json_kind::string))
    return std::nullopt;
  auto quoted = raw();
  return unescape_lossless(quoted.substr(1, quoted.size() - 2));
}

std::optional<int64_t> json_value::integer() const {
  auto parsed = number();
  if (!parsed)
    return std::nullopt;
  if (parsed->integral)
    return parsed->integer;
  // 60.0 and 6e1 are integers too, within the exact range of a double.
  constexpr double exact = 9007199254740992.0;
  if (parsed->real != std::floor(parsed->real) ||
      std::fabs(parsed->real) > exact)
    return std::nullopt;
  return static_cast<int64_t>(parsed->real);
}

std::optional<domain::number> json_value::number() const {
  if (!is(json_kind::number))
    return std::nullopt;
  auto digits = raw();
  domain::number parsed;
  const char* end = digits.data() + digits.size();
  if (digits.find_first_of(".eE") == std::string_view::npos) {
    auto [stop, code] = std::from_chars(digits.data(), end, parsed.integer);
    if (code == std::errc{} && stop == end)
      return parsed;
  }
  parsed.integral = false;
  parsed.integer = 0;
  auto [stop, code] = std::from_chars(digits.data(), end, parsed.real);
  if (code == std::errc::result_out_of_range) {
    // from_chars does not distinguish underflow, which rounds to zero, from
    // overflow, which is rejected.
    double magnitude = std::strtod(std::string{digits}.c_str(), nullptr);
    if (std::fabs(magnitude) > 1)
      return std::nullopt;
    parsed.real = magnitude;
  }
  return parsed;
}

std::optional<bool> json_value::boolean() const {
  if (!is(json_kind::boolean))
    return std::nullopt;
  return raw() == "true";
}

json_values json_value::children() const {
  json_values values;
  size_t count = 0;
  each([&](json_value) { return ++count > 0; });
  values.reserve(count);
  each([&](json_value child) {
    values.push_back(child);
    return true;
  });
  return values;
}

domain::slice compact(const domain::slice& json) {
  bool quoted = false;
  size_t kept = 0;
  std::string out;
  auto text = json.view;
  // Four vectorized searches are cheaper than the loop below.
  if (std::ranges::all_of(std::string_view{" \n\t\r"},
                          [&](char space) { return !text.contains(space); }))
    return json;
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

} // namespace queen
