#include "net/http/response.hpp"

#include <boost/beast/core/string.hpp>
#include <boost/beast/http/status.hpp>

namespace queen::net {

namespace beast = boost::beast;

void append_response(std::string& out, const http_response& response,
                     const response_framing& framing) {
  bool bodiless = response.status == 204 || response.status == 304;
  auto reason =
    beast::http::obsolete_reason(beast::http::int_to_status(response.status));
  out.reserve(out.size() + 160 + response.body.size());
  out += response_prefix.substr(framing.prefix_sent);
  out += std::to_string(response.status);
  out += ' ';
  out.append(reason.data(), reason.size());
  out += "\r\n";
  bool typed = bodiless;
  for (auto& [name, value] : response.headers) {
    typed = typed || beast::iequals(name, "content-type");
    out += name;
    out += ": ";
    out += value;
    out += "\r\n";
  }
  if (!typed)
    out += "Content-Type: application/json\r\n";
  if (!bodiless) {
    out += "Content-Length: ";
    out += std::to_string(response.body.size());
    out += "\r\n";
  }
  if (!framing.origin.empty())
    out += "Access-Control-Allow-Origin: " + framing.origin +
           "\r\nVary: Origin\r\nAccess-Control-Expose-Headers: ETag, "
           "Queen-Ignored, Queen-Next-After, Retry-After, Idempotent-Replay, "
           "Queen-Node, Queen-Leader, Queen-Final\r\n";
  if (framing.close)
    out += "Connection: close\r\n";
  else if (framing.http_1_0)
    out += "Connection: keep-alive\r\n";
  out += "\r\n";
  if (!bodiless && !framing.head_only)
    out += response.body;
}

} // namespace queen::net
