// The broker's JSON reader, for request bodies and stored values. In one pass
// it validates the whole text, including UTF-8, but records only the outer
// structure as a flat list of nodes with byte ranges. Payloads are never
// decoded or copied: they remain slices of the body, so numbers keep their
// precision and `1e400` stays `1e400`. RapidJSON rejects that number, stops at
// a NUL byte and decodes every string.

#pragma once

#include "config/scalars.hpp"

#include <boost/container/small_vector.hpp>

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace queen {

enum class json_kind : uint8_t { null, boolean, number, string, array, object };

/// Returns "a string", "an array" and so on, for error messages.
std::string_view describe_kind(json_kind kind);

struct json_error {
  size_t offset = 0; // of the offending byte
  std::string_view message;
};

class json_value;
using json_values = boost::container::small_vector<json_value, 4>;

class json_document {
public:
  using member_filter = bool (*)(std::string_view name);
  /// Records the children of the root, of elements of recorded arrays, and of
  /// members that `is_structure` accepts. All other containers are opaque.
  static std::variant<json_document, json_error>
  parse(std::shared_ptr<const std::string> body, member_filter is_structure);

  /// For text that the broker has accepted before: any nesting depth is valid
  /// and the encoding is not checked. Records `depth` levels below the root.
  static std::variant<json_document, json_error>
  parse_stored(std::shared_ptr<const std::string> text, size_t depth);
  /// Like `parse_stored`, but records only the value at `path`, in constant
  /// memory. A step is a member name, or an index in an array.
  static std::variant<json_document, json_error>
  parse_path(std::shared_ptr<const std::string> text,
             const std::vector<std::string>& path);

  json_value root() const;
  /// After `parse_path`: the value at the path, or nullopt if there is none. It
  /// has no children.
  std::optional<json_value> at_path() const;

  /// Returns the paths of up to `limit` members that were never looked up and
  /// therefore had no effect, such as `kv[0].requried`.
  std::vector<std::string> unread(size_t limit) const;

private:
  friend class json_value;
  friend class json_scanner;

  struct node {
    uint32_t key_begin = 0, key_end = 0; // between the quotes; objects only
    uint32_t begin = 0, end = 0;         // the raw text
    uint32_t next = 0;                   // the node after this subtree
    uint32_t names = 0; // objects only: a hash filter of the member names
    json_kind kind = json_kind::null;
    bool key_escaped = false;
    bool escaped = false;
    mutable bool read = false;
  };
  /// Most lookups are for absent members, which this filter rejects without a
  /// scan. Its highest bit tells whether a name may repeat.
  static uint32_t bit_of(std::string_view name) {
    const size_t first = name.empty() ? 0 : static_cast<uint8_t>(name.front());
    return uint32_t{1} << ((name.size() * 3 + first) % 31);
  }
  struct stored_scope;
  static std::variant<json_document, json_error>
  scan(std::shared_ptr<const std::string> text, const stored_scope* scope,
       member_filter is_structure = nullptr);
  void add_unread(const json_value& container, const std::string& path,
                  size_t limit, std::vector<std::string>& out) const;

  std::shared_ptr<const std::string> body_;
  std::vector<node> nodes_;
  member_filter is_structure_ = nullptr; // null for stored text
  size_t path_steps_ = 0;
  uint32_t members_ = 0; // recorded object members
  mutable uint32_t members_read_ = 0;
};

/// A reference to a value in a document, valid as long as the document.
class json_value {
public:
  json_kind kind() const { return node().kind; }
  bool is(json_kind kind) const { return node().kind == kind; }

  /// The text as received, without surrounding white space.
  std::string_view raw() const;
  domain::slice raw_slice() const { return {document_->body_, raw()}; }

  /// Returns the last member with that name, like JSON.parse.
  std::optional<json_value> find(std::string_view name) const {
    auto index = node().names & json_document::bit_of(name) ? member(name) : 0;
    return index != 0 ? std::optional{json_value{document_, index}}
                      : std::nullopt;
  }
  /// Like `find`, but null counts as absent.
  std::optional<json_value> present(std::string_view name) const {
    auto value = find(name);
    return value && !value->is(json_kind::null) ? value : std::nullopt;
  }

  /// Counts everything inside this value as read, so that `unread` omits it.
  void mark_read() const;
  /// The same for the members that have one of these names.
  void mark_read(std::span<const std::string_view> names) const;

  /// The member's name; nullopt if it contains a lone surrogate.
  std::optional<std::string> key() const;

  /// Returns nullopt if this is not a string or contains a lone surrogate.
  std::optional<std::string> text() const;
  /// A view into the body if this is a string without escapes, else nullopt.
  std::optional<std::string_view> plain_text() const {
    const auto& entry = node();
    if (entry.kind != json_kind::string || entry.escaped)
      return std::nullopt;
    return std::string_view{document_->body_->data() + entry.begin + 1,
                            entry.end - entry.begin - 2};
  }
  /// Replaces lone surrogates with U+FFFD. Use only for display text.
  std::string text_lenient() const;
  /// Keeps lone surrogates: see `unescape_lossless`. Returns nullopt if this is
  /// not a string.
  std::optional<std::string> text_lossless() const;

  /// Returns nullopt unless this is an exactly representable integer.
  std::optional<int64_t> integer() const;
  /// Returns nullopt unless this is a number within the range of a double.
  std::optional<domain::number> number() const;
  std::optional<bool> boolean() const;

  /// Members of an object, elements of an array.
  json_values children() const;

  /// Calls `visit(json_value)` for each child until it returns false.
  template <class Visit>
  bool each(Visit visit) const {
    uint32_t end = node().next;
    for (uint32_t i = index_ + 1; i < end; i = document_->nodes_[i].next)
      if (!visit(json_value{document_, i}))
        return false;
    return true;
  }

private:
  friend class json_document;
  json_value(const json_document* document, uint32_t index)
    : document_(document), index_(index) {}
  /// Returns the member's node index, or 0 if it is absent.
  uint32_t member(std::string_view name) const;
  const json_document::node& node() const { return document_->nodes_[index_]; }

  const json_document* document_;
  uint32_t index_;
};

/// Removes white space outside strings. Returns the same slice if there is
/// none.
domain::slice compact(const domain::slice& json);

/// Whether the text is one JSON value.
bool is_json(std::string_view text);

} // namespace queen
