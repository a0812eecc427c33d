// Typed access to the members of a JSON object. The first missing or invalid
// member is recorded with its path (`items[3].queue must be a string`). Reading
// continues with defaults, so a handler checks for failure once, at the end.

#pragma once

#include "config/json/json_reader.hpp"
#include "net/api/request_context.hpp"

#include <boost/container/flat_set.hpp>

namespace queen::net {

/// Why a body is rejected. The transaction route reports `name_too_long` as a
/// separate reason.
struct field_problem {
  enum class kind : uint8_t { malformed, name_too_long };
  kind category = kind::malformed;
  std::string message; // empty: none
};

/// The location of an object in the body: `operations[2].items[3]`, `options`,
/// or the body itself. It is formatted only for an error message.
struct json_path {
  static constexpr size_t no_index = SIZE_MAX;

  std::string_view name = {};
  size_t index = no_index;
  const json_path* parent = nullptr;

  std::string text() const;
};

class fields {
public:
  fields(json_value object, json_path path) : object_(object), path_(path) {}

  // For optional members null counts as absent, because SDKs send it that way.
  std::string required_text(std::string_view name);
  std::optional<std::string> optional_text(std::string_view name);
  /// Like optional_text, but an empty string also counts as absent.
  std::optional<std::string> optional_id(std::string_view name);
  // The same without a copy, for members that every item of a batch has. A view
  // is valid until the next one is requested.
  std::string_view required_view(std::string_view name) {
    if (auto plain = plain_text_of(object_.find(name)))
      return *plain;
    return unescaped_ = required_text(name);
  }
  std::optional<std::string_view> optional_view(std::string_view name) {
    const auto value = object_.present(name);
    if (auto plain = plain_text_of(value); plain || !value)
      return plain;
    return unescape(name, *value);
  }
  /// For text that only people read: undecodable characters are replaced.
  std::string lenient_text(std::string_view name);
  /// `unit` appears in the error message, for names that do not include their
  /// unit.
  std::optional<int64_t> optional_integer(std::string_view name, int64_t min,
                                          int64_t max,
                                          std::string_view unit = {});
  int64_t required_integer(std::string_view name, int64_t min, int64_t max);
  std::optional<bool> optional_boolean(std::string_view name);
  /// The member if it is present, even if it is null.
  std::optional<json_value> any(std::string_view name) const {
    return object_.find(name);
  }

  std::optional<domain::time_us> optional_time(std::string_view name);

  /// Rejects a name that is too long or is a dot segment.
  void check_name(std::string_view name, const std::string& value,
                  size_t bytes_max);
  void check_length(std::string_view name, const std::string& value,
                    size_t bytes_max);

  void fail(std::string message);
  /// Prefixes the message with the member's path.
  void fail(std::string_view name, std::string_view message);

  bool failed() const { return !problem_.message.empty(); }
  const field_problem& first_problem() const { return problem_; }
  /// The first problem as a bad_request.
  result<void> status() const;

private:
  static std::optional<std::string_view>
  plain_text_of(const std::optional<json_value>& value) {
    return value ? value->plain_text() : std::nullopt;
  }
  std::optional<std::string_view> unescape(std::string_view name,
                                           json_value value);
  std::optional<std::string> text_of(std::string_view name, json_value value);
  std::string member_path(std::string_view name) const;

  json_value object_;
  json_path path_;
  field_problem problem_;
  std::string unescaped_; // behind the last view, if its text had escapes
};

/// Parses the body as a JSON object, which `request` then owns. An empty body
/// counts as `{}` if `empty_is_object` is set. Errors: bad_body.
result<json_value> read_body(const request_context& request,
                             bool empty_is_object = false);

/// The same for the JSON part of a binary body.
result<json_value>
read_json_part(const request_context& request,
               const std::shared_ptr<const std::string>& text);

/// The elements of an array of objects; null counts as absent.
struct element_list {
  json_values elements;
  std::string problem;
  bool present = false;
};
element_list read_objects(json_value root, std::string_view name);
/// The same for an array that must be present. Errors: bad_request.
result<json_values> required_objects(json_value root, std::string_view name);

/// Finds repeats among the keys or timers of a request, which are few.
using name_pairs = boost::container::small_flat_set<
  std::pair<std::string_view, std::string_view>, 4>;

std::string indexed(std::string_view name, size_t index);

} // namespace queen::net
