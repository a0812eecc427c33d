#include "net/ctl/json_path.hpp"

#include <fmt/format.h>

#include <charconv>
#include <functional>
#include <optional>
#include <stdexcept>
#include <vector>

namespace queen::ctl {

using client::json_value;

namespace {

struct syntax_error : std::runtime_error {
  using std::runtime_error::runtime_error;
};

using values = std::vector<const json_value*>;
/// Maps the current matches to the next ones.
using step = std::function<values(const values&)>;

struct expression {
  std::vector<step> steps;
  values find(const json_value& root) const {
    values out{&root};
    for (auto& next_step : steps)
      out = next_step(out);
    return out;
  }
};

/// Literal text, an expression, or a range with a nested template.
struct template_node {
  std::string text;
  std::optional<expression> selector;
  std::vector<template_node> body;
  bool range = false;
};

class template_parser {
public:
  explicit template_parser(std::string_view text) : rest_(text) {}

  std::vector<template_node> parse_nodes(bool inside_range = false) {
    std::vector<template_node> out;
    while (!rest_.empty()) {
      auto brace = rest_.find('{');
      if (brace != 0) {
        out.push_back({std::string{rest_.substr(0, brace)}, {}, {}, false});
        rest_ = brace == rest_.npos ? "" : rest_.substr(brace);
        continue;
      }
      consume("{");
      skip_spaces();
      if (consume("end")) {
        expect_close();
        if (!inside_range)
          throw syntax_error{"{end} without a matching {range …}"};
        return out;
      }
      if (consume("range")) {
        skip_spaces();
        template_node range{{}, path(), {}, true};
        expect_close();
        range.body = parse_nodes(true);
        out.push_back(std::move(range));
        continue;
      }
      if (rest_[0] == '"' || rest_[0] == '\'')
        out.push_back({quoted_string(), {}, {}, false});
      else
        out.push_back({{}, path(), {}, false});
      expect_close();
    }
    if (inside_range)
      throw syntax_error{"{range …} without a matching {end}"};
    return out;
  }

private:
  bool consume(std::string_view token) {
    if (rest_.substr(0, token.size()) != token)
      return false;
    rest_.remove_prefix(token.size());
    return true;
  }
  void skip_spaces() {
    while (!rest_.empty() && rest_[0] == ' ')
      rest_.remove_prefix(1);
  }
  void expect(std::string_view token) {
    skip_spaces();
    if (!consume(token))
      throw syntax_error{fmt::format("expected \"{}\" before \"{}\"", token,
                                     rest_.substr(0, 20))};
  }
  void expect_close() { expect("}"); }

  std::string quoted_string() {
    auto quote = rest_.substr(0, 1);
    rest_.remove_prefix(1);
    std::string out;
    while (!rest_.empty() && !consume(quote)) {
      if (consume("\\n"))
        out += '\n';
      else if (consume("\\t"))
        out += '\t';
      else {
        consume("\\");
        out += rest_.substr(0, 1);
        rest_.remove_prefix(std::min<size_t>(1, rest_.size()));
      }
    }
    return out;
  }

  expression path() {
    expression out;
    if (!consume("$"))
      consume("@");
    for (;;) {
      if (consume("..")) {
        out.steps.emplace_back(descendants);
        if (!rest_.empty() && rest_[0] != '[')
          out.steps.push_back(select_member(name()));
      } else if (consume(".")) {
        if (rest_.empty() || rest_[0] == '}' || rest_[0] == '[')
          continue; // "." selects the current value
        auto member = name();
        out.steps.push_back(member == "*" ? step{children}
                                          : select_member(member));
      } else if (consume("[")) {
        out.steps.push_back(bracket());
        expect("]");
      } else {
        return out;
      }
    }
  }

  std::string name() {
    std::string out;
    while (!rest_.empty() && std::string_view{".[]{} )=<>!,"}.find(rest_[0]) ==
                               std::string_view::npos) {
      consume("\\");
      out += rest_.substr(0, 1);
      rest_.remove_prefix(std::min<size_t>(1, rest_.size()));
    }
    if (out.empty())
      throw syntax_error{
        fmt::format("expected a name before \"{}\"", rest_.substr(0, 20))};
    return out;
  }

  step bracket() {
    skip_spaces();
    if (consume("*"))
      return children;
    if (consume("?("))
      return filter();
    if (!rest_.empty() && (rest_[0] == '\'' || rest_[0] == '"'))
      return select_member(quoted_string());
    auto from = index();
    if (!consume(":")) {
      if (!from)
        throw syntax_error{
          "expected an index, '*', a quoted name or a filter in […]"};
      return slice(from, std::nullopt, true);
    }
    auto to = index();
    return slice(from, to, false);
  }

  std::optional<int64_t> index() {
    int64_t out = 0;
    auto parsed =
      std::from_chars(rest_.data(), rest_.data() + rest_.size(), out);
    if (parsed.ec != std::errc{})
      return std::nullopt;
    rest_.remove_prefix(static_cast<size_t>(parsed.ptr - rest_.data()));
    return out;
  }

  /// ?(@.pending > 100), ?(@.name=="orders"), ?(@.error)
  step filter() {
    skip_spaces();
    auto left = path();
    skip_spaces();
    std::string op;
    for (std::string_view candidate : {"==", "!=", "<=", ">=", "<", ">"})
      if (op.empty() && consume(candidate))
        op = candidate;
    std::string right;
    if (!op.empty()) {
      skip_spaces();
      if (!rest_.empty() && (rest_[0] == '\'' || rest_[0] == '"'))
        right = quoted_string();
      else
        while (!rest_.empty() && rest_[0] != ')' && rest_[0] != ' ') {
          right += rest_[0];
          rest_.remove_prefix(1);
        }
    }
    expect(")");
    return [left, op, right](const values& inputs) {
      values out;
      for (auto value : children(inputs))
        for (auto match : left.find(*value))
          if (op.empty() || compare(*match, op, right)) {
            out.push_back(value);
            break;
          }
      return out;
    };
  }

  static bool compare(const json_value& left, const std::string& op,
                      const std::string& right) {
    auto text = client::text_of(left);
    double left_number = 0;
    double right_number = 0;
    auto number = [](const std::string& input, double& parsed) {
      auto end = input.data() + input.size();
      return std::from_chars(input.data(), end, parsed).ptr == end &&
             !input.empty();
    };
    int order = text.compare(right);
    if (number(text, left_number) && number(right, right_number))
      order = left_number < right_number   ? -1
              : left_number > right_number ? 1
                                           : 0;
    return op == "=="   ? order == 0
           : op == "!=" ? order != 0
           : op == "<"  ? order < 0
           : op == "<=" ? order <= 0
           : op == ">"  ? order > 0
                        : order >= 0;
  }

  static values children(const values& inputs) {
    values out;
    for (auto value : inputs) {
      if (value->IsArray())
        for (auto& item : value->GetArray())
          out.push_back(&item);
      if (value->IsObject())
        for (auto& member : value->GetObject())
          out.push_back(&member.value);
    }
    return out;
  }

  static values descendants(const values& inputs) {
    values out = inputs;
    for (size_t i = 0; i < out.size(); ++i)
      for (auto child : children({out[i]}))
        out.push_back(child);
    return out;
  }

  static step select_member(const std::string& name) {
    return [name](const values& inputs) {
      values out;
      for (auto value : inputs)
        if (value->IsObject())
          if (auto member = value->FindMember(name);
              member != value->MemberEnd())
            out.push_back(&member->value);
      return out;
    };
  }

  static step slice(std::optional<int64_t> begin, std::optional<int64_t> end,
                    bool single) {
    return [=](const values& arrays) {
      values out;
      for (auto value : arrays) {
        if (!value->IsArray())
          continue;
        auto size = static_cast<int64_t>(value->Size());
        auto resolve_index = [&](int64_t at) {
          return at < 0 ? at + size : at;
        };
        auto first = resolve_index(begin.value_or(0));
        auto last = single ? first + 1 : resolve_index(end.value_or(size));
        if (single && first < 0)
          continue;
        for (auto i = std::max<int64_t>(first, 0); i < std::min(last, size);
             ++i)
          out.push_back(&(*value)[static_cast<rapidjson::SizeType>(i)]);
      }
      return out;
    };
  }

  std::string_view rest_;
};

std::vector<template_node> parse_template(std::string_view expression) {
  if (expression.contains('{'))
    return template_parser{expression}.parse_nodes();
  auto braced = fmt::format("{{{}{}}}",
                            expression.empty() || expression[0] == '.' ||
                                expression[0] == '$' || expression[0] == '['
                              ? ""
                              : ".",
                            expression);
  return template_parser{braced}.parse_nodes();
}

void print(const std::vector<template_node>& nodes, const json_value& root,
           std::string& out) {
  for (auto& node : nodes) {
    out += node.text;
    if (!node.selector)
      continue;
    bool first = true;
    for (auto value : node.selector->find(root)) {
      if (node.range) {
        print(node.body, *value, out);
        continue;
      }
      out += first ? "" : " ";
      out += client::text_of(*value);
      first = false;
    }
  }
}

} // namespace

std::string json_path_error(std::string_view expression) {
  try {
    parse_template(expression);
    return "";
  } catch (const syntax_error& failure) {
    return fmt::format("invalid jsonpath {}: {}", expression, failure.what());
  }
}

std::string apply_json_path(std::string_view expression,
                            const json_value& root) {
  std::string out;
  print(parse_template(expression), root, out);
  return out;
}

} // namespace queen::ctl
