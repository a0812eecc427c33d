// One io thread's part of the broker as clients see it: its connections, the
// way of their requests through routes and tokens, and the gateway behind them.
// The first one also answers for the node as a whole.

#pragma once

#include "net/http/access/gate.hpp"
#include "net/http/access/origins.hpp"
#include "net/http/client_tls.hpp"
#include "net/http/gateway.hpp"
#include "net/http/router.hpp"
#include "net/http/server.hpp"
#include "net/inline_policy.hpp"
#include "net/look_out.hpp"
#include "net/worker_pool.hpp"

#include <optional>

namespace queen::net {

/// Tokens are asked for.
struct gate_parts {
  std::shared_ptr<key_source> keys;
  gate_settings settings;
};

class http_worker {
public:
  /// `first`: the node's first one; null: this is it. `tls` null: clients speak
  /// plainly; no gate: everybody may do everything. `alone`: the node has no
  /// other.
  http_worker(asio::io_context& io, worker_pool& workers,
              const node_services& of, read_executor& reads,
              gateway_settings bounds, std::shared_ptr<client_tls> tls,
              const std::optional<gate_parts>& gate, http_worker* first,
              bool alone);
  ~http_worker();
  http_worker(const http_worker&) = delete;
  http_worker& operator=(const http_worker&) = delete;

  class gateway& gateway() {
    return *gateway_;
  }
  http_server& server() { return *server_; }

  /// Every 100 ms.
  void tick(unsigned disk_used_percent);
  /// Every call is answered, and every connection closed, when `done` is
  /// called.
  void end(std::function<void()> done);

private:
  void handle(http_request&& request, responder client);
  void serve(const std::shared_ptr<http_request>& kept, route_match found,
             std::optional<identity> who, responder client);
  void serve_itself(const http_request& asked, const responder& client);
  route_match find(std::string_view method, std::string_view path) const;
  void turn_over();

  worker_pool::guest engine_;
  inline_policy inline_;
  http_worker* const first_;
  router router_;
  origins origins_;
  std::shared_ptr<class gateway> gateway_;
  std::optional<gate> gate_;
  std::unique_ptr<http_server> server_;
  look_out settled_;
};

} // namespace queen::net
