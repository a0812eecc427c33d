// Serialises responses. Head and body share one buffer, so that pipelined
// responses leave in one write.

#pragma once

#include "net/http/http_response.hpp"

#include <string>
#include <string_view>

namespace queen::net {

/// The start of every response, which can be sent before the status is known.
inline constexpr std::string_view response_prefix = "HTTP/1.1 ";

struct response_framing {
  bool head_only = false; // HEAD: the length, not the body
  bool close = false;
  bool http_1_0 = false;
  size_t prefix_sent = 0;  // bytes of `response_prefix` that went ahead
  std::string origin = {}; // for Access-Control-Allow-Origin, if not empty
};

/// Appends `response`. 204 and 304 have no body or Content-Length. Content-Type
/// is JSON unless the response sets it.
void append_response(std::string& out, const http_response& response,
                     const response_framing& framing);

} // namespace queen::net
