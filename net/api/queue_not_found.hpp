// The response to a request that names an unknown queue.

#pragma once

#include "net/http/http_response.hpp"

#include <string>

namespace queen::net {

inline http_response queue_not_found(const std::string& name) {
  return error_response(errc::not_found, "no queue is named " + name);
}

} // namespace queen::net
