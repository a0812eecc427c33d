// One io thread of the HTTP front end: its server, routing, authorization and
// gateway. The primary worker also serves the routes that concern the whole
// node.

#pragma once

#include "net/auth/authorizer.hpp"
#include "net/auth/origin_policy.hpp"
#include "net/gateway/condition_poller.hpp"
#include "net/gateway/gateway.hpp"
#include "net/gateway/inline_policy.hpp"
#include "net/http/client_tls.hpp"
#include "net/http/router.hpp"
#include "net/http/server.hpp"
#include "net/scheduler/event_loop.hpp"
#include "net/scheduler/worker_pool.hpp"

#include <optional>

namespace queen::net {

/// Present when authentication is enabled.
struct auth_config {
  std::shared_ptr<key_source> keys;
  auth_settings settings;
};

class http_worker {
public:
  enum class thread_role : uint8_t { only, primary, secondary };

  /// A null `tls` means plain HTTP, and without `auth` every request is
  /// allowed.
  http_worker(event_loop& loop, worker_pool& workers, shared_services& shared,
              std::shared_ptr<client_tls> tls,
              const std::optional<auth_config>& auth, thread_role position);
  ~http_worker();
  http_worker(const http_worker&) = delete;
  http_worker& operator=(const http_worker&) = delete;

  class gateway& gateway() {
    return *gateway_;
  }
  http_server& server() { return *server_; }

  /// Called every 100 ms.
  void tick(bool disk_full);
  /// Calls `done` when every request has its response and every connection is
  /// closed.
  void stop(std::function<void()> done);

private:
  void handle(http_request&& request, responder client);
  void serve(const std::shared_ptr<http_request>& request, route_match match,
             std::optional<identity> caller, responder client);
  void serve_health(const http_request& request, const responder& client);
  route_match find_route(std::string_view method, std::string_view path) const;
  void end_iteration();

  event_loop& loop_;
  worker_pool::inline_executor inline_executor_;
  inline_policy inline_policy_;
  shared_services& shared_;
  const bool primary_;
  router router_;
  origin_policy origin_policy_;
  std::shared_ptr<class gateway> gateway_;
  std::optional<authorizer> authorizer_;
  std::unique_ptr<http_server> server_;
  condition_poller idle_poller_;
};

} // namespace queen::net
