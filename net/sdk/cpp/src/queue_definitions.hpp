// Creates each queue as defined before a client's first write to it, and again
// when the broker reports it missing. It leaves an existing queue as it is.
// Thread-safe.

#pragma once

#include "net/sdk/cpp/src/wire.hpp"

#include <map>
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

  /// Makes the broker reject the request if one of its queues is missing, and
  /// removes the queues that define nothing. Returns a failure as `ensure`
  /// does.
  std::optional<http::response> require(http::request& request,
                                        const sender& send);
  /// Creates the missing queues and their declared flow policies.
  std::optional<http::response>
  restore(const std::map<std::string, std::string>& queues, const sender& send);
  /// Keeps the flow policy at `path` for `restore`. An empty one removes it.
  void declare_flow(const std::string& name, const std::string& path,
                    const std::string& policy);

private:
  std::optional<http::response> create(const std::string& name,
                                       const std::string& queue_options,
                                       const sender& send) const;
  std::map<std::string, std::string> flows_of(const std::string& name);

  const client_options& options_;
  std::mutex mutex_;
  /// By name and identity, since callers may belong to different tenants.
  std::set<std::pair<std::string, std::string>> existing_;
  /// By queue and path.
  std::map<std::string, std::map<std::string, std::string>> flows_;
};

} // namespace queen::sdk
