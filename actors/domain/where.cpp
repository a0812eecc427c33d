#include "actors/domain/where.hpp"

#include "config/json/json_text.hpp"

#include <algorithm>
#include <optional>

namespace queen::domain {

namespace {

using compare = where::compare;
using condition = where::condition;
using part = where::part;
using scalar = where::scalar;

constexpr size_t conditions_max = 16, path_steps_max = 16, list_values_max = 64;

constexpr std::pair<std::string_view, compare> operators[] = {
  {"=", compare::equal},       {"!=", compare::not_equal},
  {"<", compare::less},        {"<=", compare::less_equal},
  {">", compare::greater},     {">=", compare::greater_equal},
  {"in", compare::in},         {"exists", compare::exists},
  {"prefix", compare::prefix}, {"!prefix", compare::not_prefix},
  {"==", compare::equal}};

constexpr std::pair<std::string_view, part> parts[] = {
  {"queue", part::queue},
  {"partition", part::partition},
  {"transactionId", part::transaction_id},
  {"data", part::data},
  {"headers", part::headers}};

std::string_view name_of(compare op) {
  for (auto& [name, candidate] : operators)
    if (candidate == op)
      return name;
  return "";
}

std::string field_of(const condition& clause) {
  std::string out;
  for (auto& [name, candidate] : parts)
    if (candidate == clause.source)
      out = name;
  for (auto& step : clause.path)
    out += '.' + step;
  return out;
}

/// For error messages, which must be valid UTF-8.
std::string printable_field_of(const condition& clause) {
  auto field = field_of(clause);
  return has_surrogate(field) ? quote_lossless(field) : field;
}

std::optional<compare> operator_named(std::string_view word) {
  for (auto& [name, op] : operators)
    if (equals_ignore_case(word, name))
      return op;
  return std::nullopt;
}

bool is_space(char c) {
  return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

error bad_where(std::string detail) {
  return {errc::bad_where, std::move(detail)};
}

// Why the condition is invalid, or an empty string.
std::string validate(const condition& clause) {
  auto all_values_are = [&](auto... types) {
    return std::all_of(
      clause.values.begin(), clause.values.end(), [&](const scalar& value) {
        return (std::holds_alternative<decltype(types)>(value) || ...);
      });
  };
  if (clause.path.size() > path_steps_max)
    return "a path has at most 16 steps";
  for (auto& value : clause.values)
    if (auto decimal = std::get_if<json_decimal>(&value);
        decimal && !decimal->in_range())
      return "the exponent of a number has at most 9 digits";
  switch (clause.op) {
  case compare::exists:
    return clause.values.empty() ? "" : "exists takes no value";
  case compare::in:
    return clause.values.size() <= list_values_max
             ? ""
             : "a list has at most 64 values";
  case compare::less:
  case compare::less_equal:
  case compare::greater:
  case compare::greater_equal:
    return all_values_are(json_decimal{}, std::string{})
             ? ""
             : "needs a number or a string";
  case compare::prefix:
  case compare::not_prefix:
    return all_values_are(std::string{}) ? "" : "needs a string";
  case compare::equal:
  case compare::not_equal:
    break;
  }
  return "";
}

// -- text form ----------------------------------------------------------------

class text_reader {
public:
  explicit text_reader(std::string_view text) : text_(text) {}

  result<where> read() {
    std::vector<condition> conditions;
    do {
      condition clause;
      if (!read_condition(clause))
        return bad_where("where, at byte " + std::to_string(position_) + ": " +
                         error_);
      conditions.push_back(std::move(clause));
      skip_spaces();
    } while (take_word("and"));
    if (position_ != text_.size())
      return bad_where("where, at byte " + std::to_string(position_) +
                       ": `and` or the end must follow");
    return where::from_conditions(std::move(conditions));
  }

private:
  void skip_spaces() {
    while (position_ < text_.size() && is_space(text_[position_]))
      ++position_;
  }
  bool fail(std::string message) {
    error_ = std::move(message);
    return false;
  }
  bool take(std::string_view sign) {
    if (!text_.substr(position_).starts_with(sign))
      return false;
    position_ += sign.size();
    return true;
  }
  std::string_view peek_word() const {
    auto end = position_;
    while (end < text_.size() && !is_space(text_[end]) &&
           std::string_view{"(),'"}.find(text_[end]) == std::string_view::npos)
      ++end;
    return text_.substr(position_, end - position_);
  }
  bool take_word(std::string_view word) {
    if (!equals_ignore_case(peek_word(), word))
      return false;
    position_ += word.size();
    return true;
  }

  bool read_condition(condition& out) {
    skip_spaces();
    auto end = text_.find_first_of(" \t\r\n=!<>", position_);
    auto field = text_.substr(position_, end - position_);
    if (!read_field(field, out))
      return fail("'" + std::string{field} +
                  "' is no field: queue, partition, transactionId, data, "
                  "data.<path> or headers.<name>");
    position_ += field.size();
    skip_spaces();
    return read_operator(out.op) && read_values(out);
  }

  bool read_operator(compare& out) {
    for (auto sign : {"==", "!=", "<=", ">=", "=", "<", ">"})
      if (take(sign)) {
        out = *operator_named(sign);
        return true;
      }
    auto word = peek_word();
    auto op = operator_named(word);
    if (!op)
      return fail("'" + std::string{word} +
                  "' is no operator: =, !=, <, <=, >, >=, in, exists, prefix "
                  "or !prefix");
    position_ += word.size();
    out = *op;
    return true;
  }

  bool read_values(condition& out) {
    skip_spaces();
    if (out.op == compare::exists)
      return true;
    if (out.op != compare::in)
      return read_value(out.values.emplace_back());
    if (!take("("))
      return fail("a list must follow, like ('a','b')");
    for (skip_spaces(); !take(")"); skip_spaces()) {
      if (!out.values.empty() && !take(","))
        return fail("a comma or a closing bracket must follow");
      skip_spaces();
      if (out.values.size() == list_values_max)
        return fail("a list has at most 64 values");
      if (!read_value(out.values.emplace_back()))
        return false;
    }
    return true;
  }

  bool read_value(scalar& out) {
    if (take("'"))
      return read_string(out.emplace<std::string>());
    auto word = peek_word();
    if (equals_ignore_case(word, "true") || equals_ignore_case(word, "false"))
      out = equals_ignore_case(word, "true");
    else if (auto decimal = json_decimal::parse(word))
      out = *decimal;
    else if (!equals_ignore_case(word, "null"))
      return fail("a value must follow: 'text', a number, true, false or null");
    position_ += word.size();
    return true;
  }

  bool read_string(std::string& out) {
    for (; position_ < text_.size(); ++position_) {
      if (text_[position_] == '\'' &&
          !text_.substr(position_).starts_with("''")) {
        ++position_;
        return true;
      }
      position_ += text_[position_] == '\'';
      out += text_[position_];
    }
    return fail("the string has no closing quote");
  }

  std::string_view text_;
  size_t position_ = 0;
  std::string error_;
};

// -- JSON form ----------------------------------------------------------------

std::optional<std::string> text_member(const json_value& object,
                                       std::string_view name) {
  auto member = object.find(name);
  return member ? member->text_lossless() : std::nullopt;
}

std::string read_condition(const json_value& element, condition& out) {
  if (!element.is(json_kind::object))
    return "must be an object with field, op and value";
  if (!read_field(text_member(element, "field").value_or(""), out))
    return "field must be queue, partition, transactionId, data, data.<path> "
           "or headers.<name>";
  auto candidate = operator_named(text_member(element, "op").value_or(""));
  if (!candidate)
    return "op must be =, !=, <, <=, >, >=, in, exists, prefix or !prefix";
  out.op = *candidate;
  auto value = element.find("value");
  if (out.op == compare::exists)
    return value && !value->is(json_kind::null) ? "exists takes no value" : "";
  bool list = out.op == compare::in;
  if (!value || list != value->is(json_kind::array))
    return list ? "value must be an array" : "value must be a plain value";
  auto values = list ? value->children() : json_values{*value};
  if (values.size() > list_values_max)
    return "a list has at most 64 values";
  for (auto& item : values) {
    auto parsed = scalar_value(item);
    if (!parsed)
      return list ? "value must hold plain values"
                  : "value must be a plain value";
    out.values.push_back(std::move(*parsed));
  }
  return "";
}

result<where> read_list(std::string_view text) {
  constexpr size_t depth = 3; // conditions, their members, the values of `in`
  auto list = json_document::parse_stored(
    std::make_shared<const std::string>(text), depth);
  if (auto syntax = std::get_if<json_error>(&list))
    return bad_where("where is malformed JSON at byte " +
                     std::to_string(syntax->offset));
  std::vector<condition> conditions;
  for (auto& element : std::get<json_document>(list).root().children()) {
    if (conditions.size() == conditions_max)
      return bad_where("where has at most 16 conditions");
    auto message = read_condition(element, conditions.emplace_back());
    if (!message.empty())
      return bad_where("where[" + std::to_string(conditions.size() - 1) +
                       "]: " + message);
  }
  return where::from_conditions(std::move(conditions));
}

// -- formatting ---------------------------------------------------------------

std::string text_of(const scalar& value) {
  if (auto truth = std::get_if<bool>(&value))
    return *truth ? "true" : "false";
  if (auto decimal = std::get_if<json_decimal>(&value))
    return decimal->text();
  auto text = std::get_if<std::string>(&value);
  if (!text)
    return "null";
  std::string out = "'";
  for (char c : *text)
    out += c == '\'' ? std::string{"''"} : std::string{c};
  return out + "'";
}

std::string text_of(const condition& clause) {
  auto out = field_of(clause) + ' ' + std::string{name_of(clause.op)};
  if (clause.op == compare::exists)
    return out;
  if (clause.op != compare::in)
    return out + ' ' + text_of(clause.values[0]);
  out += " (";
  for (auto& value : clause.values)
    out += (&value == &clause.values[0] ? "" : ",") + text_of(value);
  return out + ")";
}

std::string json_of(const condition& clause) {
  auto out = "{\"field\":" + quote_lossless(field_of(clause)) +
             ",\"op\":" + quote_lossless(name_of(clause.op));
  if (clause.op == compare::exists)
    return out + "}";
  std::string values;
  for (auto& value : clause.values) {
    auto text = std::get_if<std::string>(&value);
    values += values.empty() ? "" : ",";
    values += text ? quote_lossless(*text) : text_of(value);
  }
  return out + ",\"value\":" +
         (clause.op == compare::in ? "[" + values + "]" : values) + "}";
}

std::string list_of(const std::vector<condition>& conditions) {
  std::string out;
  for (auto& clause : conditions)
    out += (out.empty() ? "" : ",") + json_of(clause);
  return "[" + out + "]";
}

} // namespace

bool read_field(std::string_view name, condition& out) {
  auto dot = name.find('.');
  auto found =
    std::find_if(std::begin(parts), std::end(parts), [&](auto& entry) {
      return entry.first == name.substr(0, dot);
    });
  if (found == std::end(parts))
    return false;
  out.source = found->second;
  bool has_path = dot != std::string_view::npos;
  auto rest = has_path ? name.substr(dot + 1) : std::string_view{};
  if (out.source == part::headers) {
    out.path.assign(1, std::string{rest});
    return !rest.empty();
  }
  if (out.source != part::data)
    return !has_path;
  while (has_path) {
    dot = rest.find('.');
    has_path = dot != std::string_view::npos;
    out.path.emplace_back(rest.substr(0, dot));
    if (out.path.back().empty())
      return false;
    rest.remove_prefix(has_path ? dot + 1 : rest.size());
  }
  return true;
}

result<where> where::parse(std::string_view text) {
  auto first = std::find_if_not(text.begin(), text.end(), is_space);
  if (first == text.end())
    return bad_where("where is empty");
  return *first == '[' ? read_list(text) : text_reader{text}.read();
}

// Sorts the conditions, so that the order in which they were written does not
// matter.
result<where> where::from_conditions(std::vector<condition> conditions) {
  if (conditions.empty() || conditions.size() > conditions_max)
    return bad_where("where has 1 to 16 conditions, not " +
                     std::to_string(conditions.size()));
  for (auto& clause : conditions) {
    if (auto message = validate(clause); !message.empty())
      return bad_where("where, " + printable_field_of(clause) + ": " + message);
    auto before = [](auto& a, auto& b) { return text_of(a) < text_of(b); };
    auto same = [](auto& a, auto& b) { return text_of(a) == text_of(b); };
    std::sort(clause.values.begin(), clause.values.end(), before);
    clause.values.erase(
      std::unique(clause.values.begin(), clause.values.end(), same),
      clause.values.end());
    if (clause.op == compare::in && clause.values.size() == 1)
      clause.op = compare::equal;
  }
  std::sort(conditions.begin(), conditions.end(),
            [](auto& a, auto& b) { return text_of(a) < text_of(b); });
  where out;
  out.conditions_ = std::move(conditions);
  return out;
}

std::string where::text() const {
  bool fits_text_form =
    std::all_of(conditions_.begin(), conditions_.end(), [](auto& clause) {
      return field_of(clause).find_first_of(" \t\r\n=!<>") ==
               std::string::npos &&
             !has_surrogate(text_of(clause));
    });
  if (!fits_text_form)
    return list_of(conditions_);
  std::string out;
  for (auto& clause : conditions_)
    out += (out.empty() ? "" : " and ") + text_of(clause);
  return out;
}

bool where::same_as(const where& other) const {
  auto normalized = [](std::vector<condition> conditions) {
    for (auto& clause : conditions)
      for (auto& value : clause.values)
        if (auto decimal = std::get_if<json_decimal>(&value))
          *decimal = decimal->normalized();
    auto sorted = from_conditions(std::move(conditions));
    return sorted ? sorted->text() : std::string{}; // no conditions
  };
  return normalized(conditions_) == normalized(other.conditions_);
}

bool same_filter(std::string_view first, std::string_view second) {
  if (first == second)
    return true;
  auto left = where::parse(first), right = where::parse(second);
  return left && right && left->same_as(*right);
}

} // namespace queen::domain
