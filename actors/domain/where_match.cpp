// Evaluates a `where` filter against a message.

#include "actors/domain/where.hpp"

#include <algorithm>

#include <compare>
#include <optional>

namespace queen::domain {

namespace {

using compare = where::compare;
using condition = where::condition;
using scalar = where::scalar;

/// A payload or its headers. The reader needs a copy, which is made when a
/// condition first looks into it.
struct json_subject {
  std::string_view name, text;
  std::shared_ptr<const std::string> copy = nullptr;
};

/// Numbers are ordered among themselves, and so are strings; any other pair is
/// unordered.
std::partial_ordering compare_scalars(const scalar& left, const scalar& right) {
  auto left_number = std::get_if<json_decimal>(&left),
       right_number = std::get_if<json_decimal>(&right);
  if (left_number && right_number)
    return *left_number <=> *right_number;
  auto left_text = std::get_if<std::string>(&left),
       right_text = std::get_if<std::string>(&right);
  return left_text && right_text
           ? std::partial_ordering{*left_text <=> *right_text}
           : std::partial_ordering::unordered;
}

bool satisfies(const condition& clause, const scalar& value) {
  auto text = std::get_if<std::string>(&value);
  auto has_prefix = [&] {
    return text->starts_with(std::get<std::string>(clause.values[0]));
  };
  switch (clause.op) {
  case compare::equal:
  case compare::in:
    return std::ranges::contains(clause.values, value);
  case compare::not_equal:
    return value != clause.values[0];
  case compare::less:
    return std::is_lt(compare_scalars(value, clause.values[0]));
  case compare::less_equal:
    return std::is_lteq(compare_scalars(value, clause.values[0]));
  case compare::greater:
    return std::is_gt(compare_scalars(value, clause.values[0]));
  case compare::greater_equal:
    return std::is_gteq(compare_scalars(value, clause.values[0]));
  case compare::prefix:
    return text && has_prefix();
  case compare::not_prefix:
    return text && !has_prefix();
  case compare::exists:
    break;
  }
  return true;
}

// A missing field satisfies no condition; an object or array satisfies only
// `exists`.
result<bool> satisfied_in(const condition& clause, json_subject& subject) {
  if (!subject.copy)
    subject.copy = std::make_shared<const std::string>(subject.text);
  auto parsed = json_document::parse_path(subject.copy, clause.path);
  if (auto syntax = std::get_if<json_error>(&parsed))
    return error{errc::damaged, "cannot apply the filter to the " +
                                  std::string{subject.name} +
                                  " of a message: invalid JSON at byte " +
                                  std::to_string(syntax->offset)};
  const auto field = std::get<json_document>(parsed).at_path();
  if (!field || clause.op == compare::exists)
    return field.has_value();
  auto value = scalar_value(*field);
  return value && satisfies(clause, *value);
}

} // namespace

std::optional<scalar> scalar_value(const json_value& value) {
  switch (value.kind()) {
  case json_kind::null:
    return scalar{};
  case json_kind::boolean:
    return scalar{value.raw() == "true"};
  case json_kind::number:
    return json_decimal::parse(value.raw());
  case json_kind::string:
    return value.text_lossless();
  case json_kind::array:
  case json_kind::object:
    break;
  }
  return std::nullopt;
}

result<bool> where::matches(const where_subject& message) const {
  json_subject payload{"payload", message.payload};
  json_subject headers{"headers",
                       message.headers.empty() ? "{}" : message.headers};
  auto evaluate = [&](const condition& clause) -> result<bool> {
    switch (clause.source) {
    case part::queue:
      return satisfies(clause, std::string{message.queue});
    case part::partition:
      return satisfies(clause, std::string{message.partition});
    case part::transaction_id:
      return satisfies(clause, std::string{message.transaction_id});
    case part::headers:
      return satisfied_in(clause, headers);
    case part::data:
      break;
    }
    return satisfied_in(clause, payload);
  };
  for (auto& clause : conditions_)
    if (auto matched = evaluate(clause); !matched || !*matched)
      return matched;
  return true;
}

} // namespace queen::domain
