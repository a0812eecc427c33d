#include "actors/domain/where.hpp"

#include <algorithm>
#include <optional>

namespace queen::domain {

namespace {

using compare = where::compare;
using condition = where::condition;
using part = where::part;
using plain = where::plain;

constexpr size_t conditions_max = 16, steps_max = 16, listed_max = 64;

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

std::string_view name_of(compare how) {
  for (auto& [name, known] : operators)
    if (known == how)
      return name;
  return "";
}

std::string field_of(const condition& one) {
  std::string out;
  for (auto& [name, known] : parts)
    if (known == one.of)
      out = name;
  for (auto& step : one.path)
    out += '.' + step;
  return out;
}

/// For error messages, which must be valid UTF-8.
std::string printable_field_of(const condition& one) {
  auto field = field_of(one);
  return has_surrogate(field) ? json_quoted(field) : field;
}

char lower(char c) {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}

bool is_word(std::string_view text, std::string_view word) {
  return std::equal(text.begin(), text.end(), word.begin(), word.end(),
                    [](char a, char b) { return lower(a) == b; });
}

std::optional<compare> operator_named(std::string_view word) {
  for (auto& [name, how] : operators)
    if (is_word(word, name))
      return how;
  return std::nullopt;
}

bool is_space(char c) {
  return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

error bad(std::string detail) {
  return {errc::bad_where, std::move(detail)};
}

// Why a condition cannot be; empty: it can.
std::string problem(const condition& one) {
  auto all = [&](auto... types) {
    return std::all_of(
      one.values.begin(), one.values.end(), [&](const plain& value) {
        return (std::holds_alternative<decltype(types)>(value) || ...);
      });
  };
  if (one.path.size() > steps_max)
    return "a path has at most 16 steps";
  for (auto& value : one.values)
    if (auto decimal = std::get_if<json_decimal>(&value);
        decimal && !decimal->in_range())
      return "the exponent of a number has at most 9 digits";
  switch (one.how) {
  case compare::exists:
    return one.values.empty() ? "" : "exists takes no value";
  case compare::in:
    return one.values.size() <= listed_max ? ""
                                           : "a list has at most 64 values";
  case compare::less:
  case compare::less_equal:
  case compare::greater:
  case compare::greater_equal:
    return all(json_decimal{}, std::string{}) ? ""
                                              : "needs a number or a string";
  case compare::prefix:
  case compare::not_prefix:
    return all(std::string{}) ? "" : "needs a string";
  case compare::equal:
  case compare::not_equal:
    break;
  }
  return "";
}

// -- the text -----------------------------------------------------------------

class text_reader {
public:
  explicit text_reader(std::string_view text) : text_(text) {}

  result<where> read() {
    std::vector<condition> all;
    do {
      condition one;
      if (!read_condition(one))
        return bad("where, at byte " + std::to_string(at_) + ": " + problem_);
      all.push_back(std::move(one));
      skip();
    } while (take_word("and"));
    if (at_ != text_.size())
      return bad("where, at byte " + std::to_string(at_) +
                 ": `and` or the end must follow");
    return where::of(std::move(all));
  }

private:
  void skip() {
    while (at_ < text_.size() && is_space(text_[at_]))
      ++at_;
  }
  bool fail(std::string what) {
    problem_ = std::move(what);
    return false;
  }
  bool take(std::string_view sign) {
    if (!text_.substr(at_).starts_with(sign))
      return false;
    at_ += sign.size();
    return true;
  }
  std::string_view word_here() const {
    auto end = at_;
    while (end < text_.size() && !is_space(text_[end]) &&
           std::string_view{"(),'"}.find(text_[end]) == std::string_view::npos)
      ++end;
    return text_.substr(at_, end - at_);
  }
  bool take_word(std::string_view word) {
    if (!is_word(word_here(), word))
      return false;
    at_ += word.size();
    return true;
  }

  bool read_condition(condition& out) {
    skip();
    auto end = text_.find_first_of(" \t\r\n=!<>", at_);
    auto field = text_.substr(at_, end - at_);
    if (!read_field(field, out))
      return fail("'" + std::string{field} +
                  "' is no field: queue, partition, transactionId, data, "
                  "data.<path> or headers.<name>");
    at_ += field.size();
    skip();
    return read_operator(out.how) && read_values(out);
  }

  bool read_operator(compare& out) {
    for (auto sign : {"==", "!=", "<=", ">=", "=", "<", ">"})
      if (take(sign)) {
        out = *operator_named(sign);
        return true;
      }
    auto word = word_here();
    auto how = operator_named(word);
    if (!how)
      return fail("'" + std::string{word} +
                  "' is no operator: =, !=, <, <=, >, >=, in, exists, prefix "
                  "or !prefix");
    at_ += word.size();
    out = *how;
    return true;
  }

  bool read_values(condition& out) {
    skip();
    if (out.how == compare::exists)
      return true;
    if (out.how != compare::in)
      return read_value(out.values.emplace_back());
    if (!take("("))
      return fail("a list must follow, like ('a','b')");
    for (skip(); !take(")"); skip()) {
      if (!out.values.empty() && !take(","))
        return fail("a comma or a closing bracket must follow");
      skip();
      if (out.values.size() == listed_max)
        return fail("a list has at most 64 values");
      if (!read_value(out.values.emplace_back()))
        return false;
    }
    return true;
  }

  bool read_value(plain& out) {
    if (take("'"))
      return read_string(out.emplace<std::string>());
    auto word = word_here();
    if (is_word(word, "true") || is_word(word, "false"))
      out = lower(word[0]) == 't';
    else if (auto known = json_decimal::parse(word))
      out = *known;
    else if (!is_word(word, "null"))
      return fail("a value must follow: 'text', a number, true, false or null");
    at_ += word.size();
    return true;
  }

  bool read_string(std::string& out) {
    for (; at_ < text_.size(); ++at_) {
      if (text_[at_] == '\'' && !text_.substr(at_).starts_with("''")) {
        ++at_;
        return true;
      }
      at_ += text_[at_] == '\'';
      out += text_[at_];
    }
    return fail("the string has no closing quote");
  }

  std::string_view text_;
  size_t at_ = 0;
  std::string problem_;
};

// -- the list -----------------------------------------------------------------

std::optional<std::string> text_member(const json_view& object,
                                       std::string_view name) {
  auto member = object.member(name);
  return member ? member->text() : std::nullopt;
}

std::string read_condition(const json_view& element, condition& out) {
  if (!element.is(json_view::type::object))
    return "must be an object with field, op and value";
  if (!read_field(text_member(element, "field").value_or(""), out))
    return "field must be queue, partition, transactionId, data, data.<path> "
           "or headers.<name>";
  auto known = operator_named(text_member(element, "op").value_or(""));
  if (!known)
    return "op must be =, !=, <, <=, >, >=, in, exists, prefix or !prefix";
  out.how = *known;
  auto value = element.member("value");
  if (out.how == compare::exists)
    return value && !value->is(json_view::type::null) ? "exists takes no value"
                                                      : "";
  bool list = out.how == compare::in;
  if (!value || list != value->is(json_view::type::array))
    return list ? "value must be an array" : "value must be a plain value";
  auto values = list ? value->elements(listed_max + 1) : std::vector{*value};
  if (values.size() > listed_max)
    return "a list has at most 64 values";
  for (auto& one : values) {
    auto read = plain_value(one);
    if (!read)
      return list ? "value must hold plain values"
                  : "value must be a plain value";
    out.values.push_back(std::move(*read));
  }
  return "";
}

result<where> read_list(std::string_view text) {
  auto list = json_view::parse(text);
  if (auto syntax = std::get_if<json_syntax_error>(&list))
    return bad("where is malformed JSON at byte " +
               std::to_string(syntax->offset));
  std::vector<condition> all;
  for (auto& element : std::get<json_view>(list).elements(conditions_max + 1)) {
    if (all.size() == conditions_max)
      return bad("where has at most 16 conditions");
    auto wrong = read_condition(element, all.emplace_back());
    if (!wrong.empty())
      return bad("where[" + std::to_string(all.size() - 1) + "]: " + wrong);
  }
  return where::of(std::move(all));
}

// -- back to text -------------------------------------------------------------

std::string text_of(const plain& value) {
  if (auto truth = std::get_if<bool>(&value))
    return *truth ? "true" : "false";
  if (auto known = std::get_if<json_decimal>(&value))
    return known->text();
  auto text = std::get_if<std::string>(&value);
  if (!text)
    return "null";
  std::string out = "'";
  for (char c : *text)
    out += c == '\'' ? std::string{"''"} : std::string{c};
  return out + "'";
}

std::string text_of(const condition& one) {
  auto out = field_of(one) + ' ' + std::string{name_of(one.how)};
  if (one.how == compare::exists)
    return out;
  if (one.how != compare::in)
    return out + ' ' + text_of(one.values[0]);
  out += " (";
  for (auto& value : one.values)
    out += (&value == &one.values[0] ? "" : ",") + text_of(value);
  return out + ")";
}

std::string json_of(const condition& one) {
  auto out = "{\"field\":" + json_quoted(field_of(one)) +
             ",\"op\":" + json_quoted(name_of(one.how));
  if (one.how == compare::exists)
    return out + "}";
  std::string values;
  for (auto& value : one.values) {
    auto text = std::get_if<std::string>(&value);
    values += values.empty() ? "" : ",";
    values += text ? json_quoted(*text) : text_of(value);
  }
  return out + ",\"value\":" +
         (one.how == compare::in ? "[" + values + "]" : values) + "}";
}

std::string list_of(const std::vector<condition>& all) {
  std::string out;
  for (auto& one : all)
    out += (out.empty() ? "" : ",") + json_of(one);
  return "[" + out + "]";
}

} // namespace

bool read_field(std::string_view name, condition& into) {
  auto dot = name.find('.');
  auto found = std::find_if(std::begin(parts), std::end(parts), [&](auto& one) {
    return one.first == name.substr(0, dot);
  });
  if (found == std::end(parts))
    return false;
  into.of = found->second;
  bool has_path = dot != std::string_view::npos;
  auto rest = has_path ? name.substr(dot + 1) : std::string_view{};
  if (into.of == part::headers) {
    into.path.assign(1, std::string{rest});
    return !rest.empty();
  }
  if (into.of != part::data)
    return !has_path;
  while (has_path) {
    dot = rest.find('.');
    has_path = dot != std::string_view::npos;
    into.path.emplace_back(rest.substr(0, dot));
    if (into.path.back().empty())
      return false;
    rest.remove_prefix(has_path ? dot + 1 : rest.size());
  }
  return true;
}

result<where> where::parse(std::string_view text) {
  auto first = std::find_if_not(text.begin(), text.end(), is_space);
  if (first == text.end())
    return bad("where is empty");
  return *first == '[' ? read_list(text) : text_reader{text}.read();
}

// In an order that does not depend on how it was written.
result<where> where::of(std::vector<condition> all) {
  if (all.empty() || all.size() > conditions_max)
    return bad("where has 1 to 16 conditions, not " +
               std::to_string(all.size()));
  for (auto& one : all) {
    if (auto wrong = problem(one); !wrong.empty())
      return bad("where, " + printable_field_of(one) + ": " + wrong);
    auto before = [](auto& a, auto& b) { return text_of(a) < text_of(b); };
    auto same = [](auto& a, auto& b) { return text_of(a) == text_of(b); };
    std::sort(one.values.begin(), one.values.end(), before);
    one.values.erase(std::unique(one.values.begin(), one.values.end(), same),
                     one.values.end());
    if (one.how == compare::in && one.values.size() == 1)
      one.how = compare::equal;
  }
  std::sort(all.begin(), all.end(),
            [](auto& a, auto& b) { return text_of(a) < text_of(b); });
  where out;
  out.all_ = std::move(all);
  return out;
}

std::string where::text() const {
  bool plain = std::all_of(all_.begin(), all_.end(), [](auto& one) {
    return field_of(one).find_first_of(" \t\r\n=!<>") == std::string::npos &&
           !has_surrogate(text_of(one));
  });
  if (!plain)
    return list_of(all_);
  std::string out;
  for (auto& one : all_)
    out += (out.empty() ? "" : " and ") + text_of(one);
  return out;
}

bool where::same_as(const where& other) const {
  auto normalized = [](std::vector<condition> all) {
    for (auto& one : all)
      for (auto& value : one.values)
        if (auto decimal = std::get_if<json_decimal>(&value))
          *decimal = decimal->normalized();
    auto sorted = of(std::move(all));
    return sorted ? sorted->text() : std::string{}; // no conditions
  };
  return normalized(all_) == normalized(other.all_);
}

bool same_filter(std::string_view first, std::string_view second) {
  if (first == second)
    return true;
  auto left = where::parse(first), right = where::parse(second);
  return left && right && left->same_as(*right);
}

} // namespace queen::domain
