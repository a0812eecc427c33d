// The `where` filter language: conditions on a message's names, headers and
// payload, all of which must hold. A filter is either text, such as `data.kind
// in ('a','b') and data.total > 100`, or a JSON array of
// {"field","op","value"}.

#pragma once

#include "config/error.hpp"
#include "config/json/json_decimal.hpp"
#include "config/json/json_reader.hpp"

#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace queen::domain {

/// The parts of a message that conditions can test.
struct where_subject {
  std::string_view queue, partition, transaction_id;
  std::string_view payload, headers; // JSON texts; no headers: empty
};

class where {
public:
  enum class part : uint8_t { queue, partition, transaction_id, data, headers };
  enum class compare : uint8_t {
    equal,
    not_equal,
    less,
    less_equal,
    greater,
    greater_equal,
    in,
    exists,
    prefix,
    not_prefix
  };
  /// A JSON scalar; monostate is null.
  using scalar = std::variant<std::monostate, bool, json_decimal, std::string>;
  struct condition {
    part source = part::data;
    std::vector<std::string> path; // into the payload, or a header's name
    compare op = compare::equal;
    std::vector<scalar> values; // `exists`: none; `in`: any number
  };

  /// Matches every message.
  where() = default;
  /// Accepts both forms. Errors: bad_where, with the position.
  static result<where> parse(std::string_view text);
  /// Validates the conditions. Errors: bad_where.
  static result<where> from_conditions(std::vector<condition> conditions);

  /// Errors: damaged, when a condition needs a payload or headers that are not
  /// JSON.
  result<bool> matches(const where_subject& message) const;
  bool matches_everything() const { return conditions_.empty(); }
  /// Independent of spacing and order, but not of how a number was written;
  /// `parse` reads it back.
  std::string text() const;
  /// Whether both have the same conditions, however they were written.
  bool same_as(const where& other) const;

private:
  std::vector<condition> conditions_;
};

/// Whether two filters, as `where::text` writes them, mean the same.
bool same_filter(std::string_view first, std::string_view second);

/// None for an object or an array.
std::optional<where::scalar> scalar_value(const json_value& value);

/// Parses a field name such as `data.a.0` or `headers.type`. Returns false if
/// it is invalid.
bool read_field(std::string_view name, where::condition& out);

} // namespace queen::domain
