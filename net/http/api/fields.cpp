#include "net/http/api/fields.hpp"

#include "net/http/encodings.hpp"
#include "net/http/json/times.hpp"

namespace queen::net {

std::string place::text() const {
  auto here = index == no_index ? std::string{name} : indexed(name, index);
  auto around = outer ? outer->text() : std::string{};
  return around.empty() ? here : around + "." + here;
}

std::string fields::path(std::string_view name) const {
  auto where = where_.text();
  return where.empty() ? std::string{name} : where + "." + std::string{name};
}

void fields::fail(std::string message) {
  if (!failed())
    problem_ = {problem::kind::malformed, std::move(message)};
}

void fields::fail(std::string_view name, std::string_view message) {
  fail(path(name) + " " + std::string{message});
}

std::string fields::required_text(std::string_view name) {
  auto value = object_.find(name);
  if (auto plain = value ? value->plain_text() : std::nullopt)
    return std::string{*plain};
  if (value && !value->is(json_kind::null))
    return text_of(name, *value).value_or(std::string{});
  fail(name, value ? "must be a string, not null" : "is required");
  return {};
}

std::optional<std::string> fields::optional_text(std::string_view name) {
  auto value = object_.present(name);
  if (auto plain = value ? value->plain_text() : std::nullopt)
    return std::make_optional<std::string>(*plain);
  return value ? text_of(name, *value) : std::nullopt;
}

std::optional<std::string> fields::optional_id(std::string_view name) {
  auto id = optional_text(name);
  if (id && id->empty())
    id.reset();
  return id;
}

std::optional<std::string> fields::text_of(std::string_view name,
                                           json_value value) {
  auto text = value.text();
  if (!text)
    fail(name,
         value.is(json_kind::string)
           ? "holds half of a surrogate pair"
           : "must be a string, not " + std::string{article_of(value.kind())});
  return text;
}

std::string fields::free_text(std::string_view name) {
  auto value = object_.present(name);
  if (value && !value->is(json_kind::string))
    fail(name,
         "must be a string, not " + std::string{article_of(value->kind())});
  return value ? value->text_lenient() : std::string{};
}

std::optional<int64_t> fields::optional_integer(std::string_view name,
                                                int64_t min, int64_t max,
                                                std::string_view unit) {
  auto value = object_.present(name);
  if (!value)
    return std::nullopt;
  auto number = value->integer();
  if (number && *number >= min && *number <= max)
    return number;
  fail(name, wanted_number(min, max, unit));
  return std::nullopt;
}

int64_t fields::required_integer(std::string_view name, int64_t min,
                                 int64_t max) {
  if (!object_.present(name)) {
    fail(name, "is required");
    return min;
  }
  return optional_integer(name, min, max).value_or(min);
}

std::optional<bool> fields::optional_boolean(std::string_view name) {
  auto value = object_.present(name);
  if (!value)
    return std::nullopt;
  auto flag = value->boolean();
  if (!flag)
    fail(name, "must be true or false");
  return flag;
}

std::optional<domain::time_us> fields::optional_time(std::string_view name) {
  auto value = object_.present(name);
  if (!value)
    return std::nullopt;
  auto text = value->text();
  auto number = value->integer();
  given_time given{0, "must be an ISO 8601 time or milliseconds since 1970"};
  if (text)
    given = read_time(*text);
  else if (number)
    given = read_milliseconds(*number);
  if (!given.problem.empty())
    fail(name, given.problem);
  return given.at;
}

void fields::bound_name(std::string_view name, const std::string& value,
                        size_t bytes_max) {
  if (is_lost_in_paths(value))
    fail(name, lost_in_paths);
  if (value.size() > bytes_max && !failed())
    problem_ = {problem::kind::name_too_long, path(name) + " is longer than " +
                                                std::to_string(bytes_max) +
                                                " bytes"};
}

void fields::bound_text(std::string_view name, const std::string& value,
                        size_t bytes_max) {
  if (value.size() > bytes_max)
    fail(name, "is longer than " + std::to_string(bytes_max) + " bytes");
}

std::string body_problem(const json_error& error) {
  std::string hint = error.what == "invalid UTF-8"
                       ? " (is the body Latin-1? It must be UTF-8)"
                       : "";
  return "malformed JSON at byte " + std::to_string(error.offset) + ": " +
         std::string{error.what} + hint;
}

object_body read_object(const http_call& call, bool empty_is_object) {
  static const auto braces = std::make_shared<const std::string>("{}");
  static const auto nothing = std::make_shared<const std::string>();
  bool empty = !call.body || call.body->empty();
  auto body = empty ? empty_is_object ? braces : nothing : call.body;
  auto read = json_document::parse(body);
  if (auto* wrong = std::get_if<json_error>(&read)) {
    auto known = what_it_is(*body);
    return {nullptr, known.empty() ? body_problem(*wrong) : known};
  }
  call.document = std::move(std::get<json_document>(read));
  object_body result{&*call.document, {}};
  auto kind = result.document->root().kind();
  if (kind != json_kind::object)
    result.problem =
      "the body must be an object, not " + std::string{article_of(kind)};
  return result;
}

element_list read_objects(json_value root, std::string_view name) {
  element_list list;
  auto value = root.find(name);
  if (!value || value->is(json_kind::null))
    return list;
  list.present = true;
  if (!value->is(json_kind::array)) {
    list.problem = std::string{name} + " must be an array, not " +
                   std::string{article_of(value->kind())};
    return list;
  }
  list.elements = value->children();
  for (size_t i = 0; i < list.elements.size(); ++i)
    if (!list.elements[i].is(json_kind::object)) {
      list.problem = indexed(name, i) + " must be an object, not " +
                     std::string{article_of(list.elements[i].kind())};
      break;
    }
  return list;
}

std::string indexed(std::string_view name, size_t index) {
  return std::string{name} + "[" + std::to_string(index) + "]";
}

} // namespace queen::net
