#include "net/http/http_response.hpp"

#include "config/json/json_writer.hpp"

namespace queen::net {

unsigned status_of(errc code) noexcept {
  switch (code) {
#define ERROR(name, http, retry_after, meaning)                                \
  case errc::name:                                                             \
    return http;
#include "config/errors.def"
#undef ERROR
  }
  return 500;
}

void add_retry_after(http_response& response, errc code) {
  unsigned seconds = 0;
  switch (code) {
#define ERROR(name, http, retry_after, meaning)                                \
  case errc::name:                                                             \
    seconds = retry_after;                                                     \
    break;
#include "config/errors.def"
#undef ERROR
  }
  if (seconds > 0)
    response.headers.emplace_back("Retry-After", std::to_string(seconds));
}

http_response error_response(errc code, std::string_view message) {
  json_writer out;
  out.begin_object()
    .text("error", message)
    .text("code", to_string(code))
    .end_object();
  http_response response{status_of(code), out.take(), {}};
  add_retry_after(response, code);
  // RFC 6750, section 3: a request without a token gets no error attribute.
  if (response.status == status_of(errc::invalid_token))
    response.headers.emplace_back(
      "WWW-Authenticate", code == errc::invalid_token
                            ? R"(Bearer realm="queen", error="invalid_token")"
                            : R"(Bearer realm="queen")");
  return response;
}

http_response render_error(const error& reason) {
  return error_response(reason.code, reason.detail.empty()
                                       ? meaning(reason.code)
                                       : std::string_view{reason.detail});
}

} // namespace queen::net
