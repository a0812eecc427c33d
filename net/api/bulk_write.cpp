#include "net/api/bulk_write.hpp"

#include "net/api/fields.hpp"

namespace queen::net {

result<void> check_bulk_write(const request_context& request,
                              std::initializer_list<std::string_view> filters) {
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
    const auto member =
      request.document && request.document->root().is(json_kind::object)
        ? request.document->root().find(name)
        : std::nullopt;
    if ((member && member->is(json_kind::null)) ||
        request.query.find(name) == "")
      return error{errc::bad_request,
                   std::string{name} +
                     " must not be null or empty; send a value or omit it"};
  }
  return {};
}

} // namespace queen::net
