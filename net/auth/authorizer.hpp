// Authorizes requests by their token. Belongs to one io thread; several
// authorizers may share a key source.

#pragma once

#include "actors/domain/feature_levels.hpp"
#include "net/auth/key_source.hpp"
#include "net/auth/token_cache.hpp"
#include "net/http/request.hpp"

namespace queen::net {

struct auth_settings {
  token_rules rules;
  bool multi_tenant = false;
};

/// The arrival time of a request, and the cluster's format level at that time.
struct request_time {
  int64_t wall_s = 0; // since 1970
  key_source::time_point steady;
  format_level level = newest_level;
};

/// Whether the cluster still authorizes as the previous release did. A node
/// with a lower level serves no client yet, and does not know the cluster's.
constexpr bool has_level_10_access(format_level level) {
  return level >= serving_level && level < feature::closed_by_default;
}

class authorizer {
public:
  authorizer(boost::asio::io_context& io, std::shared_ptr<key_source> keys,
             auth_settings settings)
    : io_(io), keys_(std::move(keys)), settings_(std::move(settings)) {}

  /// The caller's identity, which is empty for an anonymous request to a public
  /// route, or the reason for denying the request.
  using decision = std::variant<std::optional<identity>, denial>;
  /// Calls `on_decision` immediately, unless the key set has to be fetched
  /// first.
  void authorize(const http_request& request, access_level required,
                 const request_time& now,
                 std::function<void(decision)> on_decision);

private:
  /// A request whose token names a key that this node does not have.
  struct pending_request {
    std::string token;
    access_level required;
    request_time arrived;
    bool may_wait;
    std::function<void(decision)> finish;
  };
  void refresh_keys(const pending_request& request);
  void on_refreshed(const pending_request& request,
                    key_source::refresh_outcome outcome);
  decision decide(const std::string& token, access_level required,
                  const request_time& now);

  boost::asio::io_context& io_;
  std::shared_ptr<key_source> keys_;
  auth_settings settings_;
  token_cache verified_;
};

http_response render_denial(const denial& denied);

} // namespace queen::net
