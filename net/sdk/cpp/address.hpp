// Broker addresses and URL construction.

#pragma once

#include "config/error.hpp"

#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace queen::client {

struct server {
  bool tls = false;
  std::string host; // without the brackets of an IPv6 address
  std::string port;
  std::string prefix; // path prefix behind a proxy, such as "/queen"

  std::string text() const;
  bool operator==(const server&) const = default;
};

/// Parses a comma-separated list: "https://a:6632,https://b:6632". The scheme
/// defaults to http, and the port to 6632 for http and 443 for https. Fails
/// with bad_request for a malformed address.
result<std::vector<server>> read_servers(std::string_view text);

/// Encodes `text` as a path segment or a query value.
std::string percent_encode(std::string_view text);

/// Reverses `percent_encode`. Like the broker, it keeps a malformed escape.
std::string percent_decode(std::string_view text);

/// Reads a boolean parameter of `target` as the broker does: the last
/// occurrence counts, and "1" and "true" in any case are true. Returns nullopt
/// if it is absent or empty. The broker rejects a value that is not a boolean.
std::optional<bool> boolean_parameter(std::string_view target,
                                      std::string_view name);

/// Joins `parts` and percent-encodes every second one:
/// {"/api/v1/resources/queues/", name, "/depth"}.
std::string path(std::initializer_list<std::string_view> parts);

/// Builds a request target. Parameters with empty values are omitted.
class query {
public:
  explicit query(std::string path) : target_(std::move(path)) {}
  query& add(std::string_view name, std::string_view value);
  query& add(std::string_view name, int64_t value) {
    return add(name, std::to_string(value));
  }
  operator std::string() const { return target_; }
  const std::string& text() const { return target_; }

private:
  std::string target_;
};

} // namespace queen::client
