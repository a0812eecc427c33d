// Creates each queue as defined before a client's first write to it, and leaves
// an existing queue as it is. Thread-safe.

#pragma once

#include "net/sdk/cpp/src/wire.hpp"

#include <mutex>
#include <set>

namespace queen::sdk {

class queue_definitions {
public:
  using sender = std::function<http::response(http::request)>;

  /// `options` must outlive this object.
  explicit queue_definitions(const client_options& options)
    : options_(options) {}

  /// `queue_options` is a JSON object. Returns the response that prevented the
  /// creation, if any.
  std::optional<http::response> ensure(const std::string& name,
                                       const std::string& queue_options,
                                       const sender& send,
                                       const std::string& identity = "");
  void remember(const std::string& name, const std::string& identity = "");
  void forget(const std::string& name);

private:
  const client_options& options_;
  std::mutex mutex_;
  /// By name and identity, since callers may belong to different tenants.
  std::set<std::pair<std::string, std::string>> existing_;
};

} // namespace queen::sdk
