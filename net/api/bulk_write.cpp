#include "net/api/bulk_write.hpp"

#include "config/json/json_writer.hpp"
#include "net/api/fields.hpp"

#include <algorithm>

namespace queen::net {

result<void> check_stated(const request_context& request,
                          std::initializer_list<std::string_view> names) {
  if (!refuses_unused(request))
    return {};
  // A lookup by name would mark the member as read.
  for (const auto& member : request.document.value().root().children()) {
    const auto name = member.key().value_or("");
    if (!std::ranges::contains(names, name))
      continue;
    const auto value = compact(member.raw_slice());
    if (value.view == "null" || value.view == R"("")" || value.view == "{}" ||
        (value.view == "[]" && name == "where"))
      return error{errc::bad_request,
                   name +
                     " must not be null or empty; send a value or omit it"};
  }
  return {};
}

result<void> check_bulk_write(const request_context& request,
                              std::initializer_list<std::string_view> filters) {
  if (refuses_unused(request))
    return {};
  // A route without a body may have been sent its filters in one. Anything but
  // a JSON object names no filter.
  if (!request.document && request.body && !request.body->empty())
    (void)read_body(request);
  if (const auto names = ignored_names(request); !names.empty())
    return error{errc::bad_request,
                 "this request does not take " + names +
                   "; nothing was changed, because an ignored filter would "
                   "select too much"};
  for (const auto name : filters) {
    if (has_null(request, {name}) || request.query.find(name) == "")
      return error{errc::bad_request,
                   std::string{name} +
                     " must not be null or empty; send a value or omit it"};
  }
  return {};
}

bool has_null(const request_context& request,
              std::initializer_list<std::string_view> names) {
  if (!request.document || !request.document->root().is(json_kind::object))
    return false;
  return std::any_of(names.begin(), names.end(), [&](std::string_view name) {
    const auto member = request.document->root().find(name);
    return member && member->is(json_kind::null);
  });
}

http_response with_warning(http_response response, std::string_view warning) {
  if (response.status != 200)
    return response;
  json_writer out;
  out.begin_array().text(warning).end_array();
  response.body.insert(response.body.rfind('}'),
                       R"(,"warnings":)" + out.take());
  return response;
}

} // namespace queen::net
