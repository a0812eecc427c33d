// Typed access to the members of one JSON object. The first member that is
// missing or of the wrong type becomes the problem, said with its path
// (`items[3].queue must be a string`); reading goes on with defaults, so a
// handler looks at the problem once, at the end.

#pragma once

#include "net/http/api/call.hpp"
#include "net/http/json/json_reader.hpp"

namespace queen::net {

/// Why a body is refused. `name_too_long` is a refusal of its own on the
/// transaction route.
struct problem {
  enum class kind : uint8_t { malformed, name_too_long };
  kind what = kind::malformed;
  std::string message; // empty: none
};

/// Where in the body an object stands: `operations[2].items[3]`, `options`, or
/// the body itself. Becomes text only when something there is wrong.
struct place {
  static constexpr size_t no_index = SIZE_MAX;

  std::string_view name = {};
  size_t index = no_index;
  const place* outer = nullptr;

  std::string text() const;
};

class fields {
public:
  fields(json_value object, place where) : object_(object), where_(where) {}

  // A null counts as absent for what is optional: SDKs send it so.
  std::string required_text(std::string_view name);
  std::optional<std::string> optional_text(std::string_view name);
  /// Of an id an empty text counts as absent, too.
  std::optional<std::string> optional_id(std::string_view name);
  /// Text that only people read: what cannot be decoded is replaced.
  std::string free_text(std::string_view name);
  /// `unit` is for names that do not say theirs.
  std::optional<int64_t> optional_integer(std::string_view name, int64_t min,
                                          int64_t max,
                                          std::string_view unit = {});
  int64_t required_integer(std::string_view name, int64_t min, int64_t max);
  std::optional<bool> optional_boolean(std::string_view name);
  /// Present, null included.
  std::optional<json_value> any(std::string_view name) const {
    return object_.find(name);
  }

  std::optional<domain::time_us> optional_time(std::string_view name);

  /// Refuses a text over the budget, and names that get lost in paths.
  void bound_name(std::string_view name, const std::string& value,
                  size_t bytes_max);
  void bound_text(std::string_view name, const std::string& value,
                  size_t bytes_max);

  void fail(std::string message);
  /// `where.name message`.
  void fail(std::string_view name, std::string_view message);

  bool failed() const { return !problem_.message.empty(); }
  const problem& why() const { return problem_; }

private:
  std::optional<std::string> text_of(std::string_view name, json_value value);
  std::string path(std::string_view name) const;

  json_value object_;
  place where_;
  problem problem_;
};

/// The message for a body that is no JSON: what, and at which byte.
std::string body_problem(const json_error& error);

/// The body as an object, or why it is none. An empty body is `{}` where
/// `empty_is_object`.
struct object_body {
  const json_document* document = nullptr; // the call's
  std::string problem; // empty: the document is there and its root an object
};
object_body read_object(const http_call& call, bool empty_is_object = false);

/// The elements of an array of objects; null counts as absent.
struct element_list {
  std::vector<json_value> elements;
  std::string problem;
  bool present = false;
};
element_list read_objects(json_value root, std::string_view name);

std::string indexed(std::string_view name, size_t index);

} // namespace queen::net
