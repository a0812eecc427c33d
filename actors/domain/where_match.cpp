// Whether a message fulfils conditions.

#include "actors/domain/json_view.hpp"
#include "actors/domain/where.hpp"

#include <algorithm>
#include <charconv>
#include <compare>
#include <optional>

namespace queen::domain {

namespace {

using compare = where::compare;
using condition = where::condition;
using plain = where::plain;

/// A payload or its headers, checked when a condition first needs it.
class lazy_json {
public:
  lazy_json(std::string_view name, std::string_view text)
    : name_(name), text_(text) {}

  /// None: there is no such field. Errors: damaged.
  result<std::optional<json_view>> find(const std::vector<std::string>& path) {
    if (!root_) {
      auto parsed = json_view::parse(text_);
      if (auto syntax = std::get_if<json_syntax_error>(&parsed))
        return error{errc::damaged, "cannot apply the filter to the " +
                                      std::string{name_} +
                                      " of a message: invalid JSON at byte " +
                                      std::to_string(syntax->offset)};
      root_ = std::get<json_view>(parsed);
    }
    auto field = root_;
    for (auto& step : path)
      if (field)
        field = step_into(*field, step);
    return field;
  }

private:
  static std::optional<json_view> step_into(const json_view& from,
                                            const std::string& step) {
    if (!from.is(json_view::type::array))
      return from.member(step);
    uint32_t index = 0;
    auto end = step.data() + step.size();
    auto read = std::from_chars(step.data(), end, index);
    return read.ec == std::errc{} && read.ptr == end ? from.element(index)
                                                     : std::nullopt;
  }

  std::string_view name_, text_;
  std::optional<json_view> root_;
};

/// Only numbers have an order among each other, and so have strings.
std::partial_ordering order(const plain& a, const plain& b) {
  auto x = std::get_if<json_decimal>(&a), y = std::get_if<json_decimal>(&b);
  if (x && y)
    return *x <=> *y;
  auto s = std::get_if<std::string>(&a), t = std::get_if<std::string>(&b);
  return s && t ? std::partial_ordering{*s <=> *t}
                : std::partial_ordering::unordered;
}

bool holds(const condition& test, const plain& value) {
  auto text = std::get_if<std::string>(&value);
  auto has_prefix = [&] {
    return text->starts_with(std::get<std::string>(test.values[0]));
  };
  switch (test.how) {
  case compare::equal:
  case compare::in:
    return std::find(test.values.begin(), test.values.end(), value) !=
           test.values.end();
  case compare::not_equal:
    return value != test.values[0];
  case compare::less:
    return std::is_lt(order(value, test.values[0]));
  case compare::less_equal:
    return std::is_lteq(order(value, test.values[0]));
  case compare::greater:
    return std::is_gt(order(value, test.values[0]));
  case compare::greater_equal:
    return std::is_gteq(order(value, test.values[0]));
  case compare::prefix:
    return text && has_prefix();
  case compare::not_prefix:
    return text && !has_prefix();
  case compare::exists:
    break;
  }
  return true;
}

// A missing field fulfils nothing, and an object or array only `exists`.
result<bool> holds_in(const condition& test, lazy_json& document) {
  auto found = document.find(test.path);
  if (!found)
    return found.reason();
  const auto& field = *found;
  if (!field || test.how == compare::exists)
    return field.has_value();
  auto value = plain_value(*field);
  return value && holds(test, *value);
}

} // namespace

std::optional<plain> plain_value(const json_view& value) {
  switch (value.kind()) {
  case json_view::type::null:
    return plain{};
  case json_view::type::boolean:
    return plain{value.raw() == "true"};
  case json_view::type::number:
    return json_decimal::parse(value.raw());
  case json_view::type::string:
    return value.text();
  case json_view::type::array:
  case json_view::type::object:
    break;
  }
  return std::nullopt;
}

result<bool> where::matches(const where_subject& message) const {
  lazy_json payload{"payload", message.payload};
  lazy_json headers{"headers",
                    message.headers.empty() ? "{}" : message.headers};
  auto evaluate = [&](const condition& test) -> result<bool> {
    switch (test.of) {
    case part::queue:
      return holds(test, std::string{message.queue});
    case part::partition:
      return holds(test, std::string{message.partition});
    case part::transaction_id:
      return holds(test, std::string{message.transaction_id});
    case part::headers:
      return holds_in(test, headers);
    case part::data:
      break;
    }
    return holds_in(test, payload);
  };
  for (auto& test : all_)
    if (auto held = evaluate(test); !held || !*held)
      return held;
  return true;
}

} // namespace queen::domain
