// One GET of a key set, over HTTP or HTTPS, with a time limit.

#pragma once

#include "config/error.hpp"

#include <boost/asio/io_context.hpp>

#include <chrono>
#include <functional>
#include <optional>
#include <string>

namespace queen::net {

struct key_set_address {
  bool tls = false;
  std::string host, port, path;
};
/// None: it is no http or https URL.
std::optional<key_set_address> read_address(std::string_view url);

/// Resolves a Location header. None: it is malformed, or leaves https.
std::optional<key_set_address> redirect_target(const key_set_address& from,
                                               std::string_view location);

/// Follows up to five redirects. `done` is called once, on the io thread.
/// Errors: io_failed.
void fetch(boost::asio::io_context& io, const key_set_address& from,
           std::chrono::milliseconds patience,
           std::function<void(result<std::string>)> done);

} // namespace queen::net
