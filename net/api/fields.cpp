#include "net/api/fields.hpp"

#include "actors/domain/request_structures.hpp"
#include "net/api/times.hpp"
#include "net/http/encodings.hpp"

namespace queen::net {

std::string json_path::text() const {
  auto segment = index == no_index ? std::string{name} : indexed(name, index);
  auto prefix = parent ? parent->text() : std::string{};
  return prefix.empty() ? segment : prefix + "." + segment;
}

std::string fields::member_path(std::string_view name) const {
  auto prefix = path_.text();
  return prefix.empty() ? std::string{name} : prefix + "." + std::string{name};
}

void fields::fail(std::string message) {
  if (!failed())
    problem_ = {field_problem::kind::malformed, std::move(message)};
}

void fields::fail(std::string_view name, std::string_view message) {
  fail(member_path(name) + " " + std::string{message});
}

result<void> fields::status() const {
  if (failed())
    return error{errc::bad_request, problem_.message};
  return {};
}

std::string fields::required_text(std::string_view name) {
  auto value = object_.find(name);
  if (value && !value->is(json_kind::null))
    return text_of(name, *value).value_or(std::string{});
  fail(name, value ? "must be a string, not null" : "is required");
  return {};
}

std::optional<std::string> fields::optional_text(std::string_view name) {
  return std::optional<std::string>{optional_view(name)};
}

std::optional<std::string_view> fields::unescape(std::string_view name,
                                                 json_value value) {
  auto text = text_of(name, value);
  if (!text)
    return std::nullopt;
  return unescaped_ = std::move(*text);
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
    fail(name, value.is(json_kind::string)
                 ? "contains an unpaired surrogate"
                 : "must be a string, not " +
                     std::string{describe_kind(value.kind())});
  return text;
}

std::string fields::lenient_text(std::string_view name) {
  auto value = object_.present(name);
  if (value && !value->is(json_kind::string))
    fail(name,
         "must be a string, not " + std::string{describe_kind(value->kind())});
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
  fail(name, integer_range_message(min, max, unit));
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
  parsed_time parsed_time{
    0, "must be an ISO 8601 time or milliseconds since 1970"};
  if (text)
    parsed_time = read_time(*text);
  else if (number)
    parsed_time = read_milliseconds(*number);
  if (!parsed_time.problem.empty())
    fail(name, parsed_time.problem);
  return parsed_time.at;
}

void fields::check_name(std::string_view name, const std::string& value,
                        size_t bytes_max) {
  if (is_dot_segment(value))
    fail(name, dot_segment_message);
  if (value.size() > bytes_max && !failed())
    problem_ = {field_problem::kind::name_too_long,
                member_path(name) + " is longer than " +
                  std::to_string(bytes_max) + " bytes"};
}

void fields::check_length(std::string_view name, const std::string& value,
                          size_t bytes_max) {
  if (value.size() > bytes_max)
    fail(name, "is longer than " + std::to_string(bytes_max) + " bytes");
}

static std::string body_problem(const json_error& error) {
  std::string hint = error.message == "invalid UTF-8"
                       ? " (is the body Latin-1? It must be UTF-8)"
                       : "";
  return "malformed JSON at byte " + std::to_string(error.offset) + ": " +
         std::string{error.message} + hint;
}

result<json_value> read_body(const request_context& request,
                             bool empty_is_object) {
  static const auto empty_object = std::make_shared<const std::string>("{}");
  static const auto empty_body = std::make_shared<const std::string>();
  bool empty = !request.body || request.body->empty();
  return read_json_part(request, empty
                                   ? empty_is_object ? empty_object : empty_body
                                   : request.body);
}

result<json_value>
read_json_part(const request_context& request,
               const std::shared_ptr<const std::string>& text) {
  auto parse_result = json_document::parse(text, domain::is_request_structure);
  if (auto* failure = std::get_if<json_error>(&parse_result)) {
    auto format_hint = diagnose_non_json(*text);
    return error{errc::bad_body,
                 format_hint.empty() ? body_problem(*failure) : format_hint};
  }
  request.document = std::move(std::get<json_document>(parse_result));
  auto root = request.document->root();
  if (!root.is(json_kind::object))
    return error{errc::bad_body, "the body must be an object, not " +
                                   std::string{describe_kind(root.kind())}};
  return root;
}

element_list read_objects(json_value root, std::string_view name) {
  element_list list;
  auto value = root.find(name);
  if (!value || value->is(json_kind::null))
    return list;
  list.present = true;
  if (!value->is(json_kind::array)) {
    list.problem = std::string{name} + " must be an array, not " +
                   std::string{describe_kind(value->kind())};
    return list;
  }
  list.elements = value->children();
  for (size_t i = 0; i < list.elements.size(); ++i)
    if (!list.elements[i].is(json_kind::object)) {
      list.problem = indexed(name, i) + " must be an object, not " +
                     std::string{describe_kind(list.elements[i].kind())};
      break;
    }
  return list;
}

result<json_values> required_objects(json_value root, std::string_view name) {
  auto list = read_objects(root, name);
  if (!list.present)
    return error{errc::bad_request, std::string{name} + " is required"};
  if (!list.problem.empty())
    return error{errc::bad_request, std::move(list.problem)};
  return std::move(list.elements);
}

std::string indexed(std::string_view name, size_t index) {
  std::string out{name};
  out += '[';
  out += std::to_string(index);
  out += ']';
  return out;
}

} // namespace queen::net
