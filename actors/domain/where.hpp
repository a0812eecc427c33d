// Which messages are meant: conditions on a message's names, headers and
// payload, all of which must hold. Written as a text,
//
//   data.kind in ('a','b') and data.total > 100 and headers.type prefix
//   'order.'
//
// or as a JSON list of {"field","op","value"}.

#pragma once

#include "actors/domain/json_decimal.hpp"
#include "actors/domain/json_view.hpp"
#include "config/error.hpp"

#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace queen::domain {

/// What the conditions are about.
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
  /// A plain JSON value; monostate is null.
  using plain = std::variant<std::monostate, bool, json_decimal, std::string>;
  struct condition {
    part of = part::data;
    std::vector<std::string> path; // in the payload; of a header: its name
    compare how = compare::equal;
    std::vector<plain> values; // `exists`: none; `in`: any number
  };

  /// Takes everything.
  where() = default;
  /// Either form. Errors: bad_where, with the place.
  static result<where> parse(std::string_view text);
  /// From conditions, whose rules are checked. `at` begins the error's text.
  static result<where> of(std::vector<condition> all);

  /// Errors: damaged, when a condition needs a payload or headers that are not
  /// JSON.
  result<bool> matches(const where_subject& message) const;
  bool everything() const { return all_.empty(); }
  /// Independent of spacing and order, but not of how a number was written;
  /// `parse` reads it back.
  std::string text() const;
  /// Whether both have the same conditions, however they were written.
  bool same_as(const where& other) const;

private:
  std::vector<condition> all_;
};

/// Whether two filters, as `where::text` writes them, mean the same.
bool same_filter(std::string_view first, std::string_view second);

/// None: it is an object or an array.
std::optional<where::plain> plain_value(const json_view& value);

/// Reads `data.a.0`, `headers.type` and the like. False: there is no such
/// field.
bool read_field(std::string_view name, where::condition& into);

} // namespace queen::domain
