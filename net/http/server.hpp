// The HTTP/1.1 server. An io thread owns its connections, and nothing blocks
// it. One server listens and may distribute connections to others, each on its
// own thread. Requests go to one handler; responses may come from any thread in
// any order, and are sent in request order. One periodic sweep enforces all
// timeouts.

#pragma once

#include "config/memory_budget.hpp"
#include "net/http/handshake_queue.hpp"
#include "net/http/request.hpp"
#include "net/http/server_counters.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>

#include <chrono>
#include <functional>
#include <list>
#include <memory>
#include <mutex>

namespace queen::net {

namespace asio = boost::asio;

class client_tls;
class connection;
class http_server;

struct server_options {
  std::string address = "0.0.0.0";
  uint16_t port = 0; // 0: any free one
  uint64_t body_bytes_max = 64ull << 20;
  size_t header_bytes_max = 16384;
  std::chrono::milliseconds header_timeout{10000};
  std::chrono::milliseconds body_timeout{30000}; // without progress
  std::chrono::milliseconds idle_timeout{75000};
  std::chrono::milliseconds sweep_interval{1000};
  // During a drain, idle connections stay open this long: a client that just
  // got a response may be sending its next request.
  std::chrono::milliseconds drain_grace{200};
  // After this, a drain closes the remaining connections.
  std::chrono::milliseconds drain_max{10000};
  // Between the probes of a half-closed client that waits for a response.
  std::chrono::milliseconds half_close_probe_interval{500};
  // Further connections get 429.
  size_t connections_max = 20000;
  // Request bodies reserve their memory here; null: no limit.
  std::shared_ptr<memory_budget> budget;
  std::chrono::milliseconds budget_wait{1000}; // then the request gets 429
  std::shared_ptr<client_tls> tls;             // null: none
  // Per connection; the server reads no further while they are in flight.
  size_t pipelined_max = 64;
};

/// Responses that wait for the io thread. Many sends share one post.
class outbox : public std::enable_shared_from_this<outbox> {
public:
  explicit outbox(asio::io_context& io) : io_(io) {}
  void put(std::shared_ptr<connection> target, uint64_t slot,
           http_response response);

private:
  struct item {
    std::shared_ptr<connection> target;
    uint64_t slot;
    http_response response;
  };
  void drain();

  asio::io_context& io_;
  std::mutex mutex_;
  std::vector<item> items_;
};

/// Sends the response to one request. Cheap to copy. Only the first response
/// counts, and it is dropped if the client has disconnected.
class responder {
public:
  responder() = default;
  responder(std::shared_ptr<connection> target, uint64_t slot)
    : connection_(std::move(target)), slot_(slot) {}

  /// From any thread, while the io context lives.
  void send(http_response response) const;
  /// Only on the io thread, and not from within the request handler. Writes
  /// immediately, unless the response can share a write with pipelined ones.
  void send_on_io_thread(http_response response) const;
  /// Only on the io thread. Calls `on_disconnect` if the client disconnects
  /// before the response.
  void on_closed(std::function<void()> on_disconnect) const;
  /// Only on the io thread. Calls `on_exhausted` if the client has half-closed
  /// and waited for so long that the server would no longer notice it leaving.
  void on_probes_exhausted(std::function<void()> on_exhausted) const;
  /// Only on the io thread, before the response. Sets
  /// Access-Control-Allow-Origin.
  void allow(std::string origin) const;
  /// Only on the io thread, before the response. Sets the route for metrics.
  void count_as(uint16_t route) const;
  /// From the io thread: keeps later requests of the connection behind this
  /// one.
  void pause_reading(bool paused) const;
  /// Identifies the connection for as long as this responder exists.
  uint64_t connection_id() const {
    return reinterpret_cast<uintptr_t>(connection_.get());
  }

private:
  std::shared_ptr<connection> connection_;
  uint64_t slot_ = 0;
};

class http_server {
public:
  using handler = std::function<void(http_request&&, responder)>;

  /// Must outlive the run of `io`. All but `send` happens on its thread.
  http_server(asio::io_context& io, server_options options, handler handle);
  ~http_server();

  /// The port. Fails with io_failed.
  result<uint16_t> listen();
  /// In place of `listen`: another server shares its connections with this one.
  void serve() { sweep(); }
  /// New connections go to the server that has the fewest. Call before
  /// `listen`; `others` must outlive the run of this server's io context.
  void share_with(std::vector<http_server*> others) {
    others_ = std::move(others);
  }
  /// Stops accepting, closes idle connections, and sends the remaining
  /// responses with `Connection: close`. Then calls `done` once.
  void drain(std::function<void()> done);
  /// Renders the response to a request that is rejected before it was read
  /// completely. The default is a plain error.
  using rejection_renderer = std::function<http_response(
    const error&, std::string_view method, std::string_view path)>;
  void set_rejection_renderer(rejection_renderer render) {
    render_rejection_ = std::move(render);
  }
  /// Called after each event-loop iteration that passed a request to the
  /// handler.
  void set_iteration_hook(std::function<void()> hook) {
    hook_ = std::move(hook);
  }
  /// Calls the hook again, after the sockets that are readable by now.
  void repeat_iteration_hook();
  /// Called for each response whose request was given a route by `count_as`.
  using response_observer =
    std::function<void(uint16_t route, unsigned status,
                       std::chrono::steady_clock::duration elapsed)>;
  void set_response_observer(response_observer observer) {
    observer_ = std::move(observer);
  }
  const server_counters& counters() const { return counters_; }

private:
  friend class connection;

  void accept();
  /// Accepts established connections. Returns false if accepting fails.
  bool accept_waiting(int max_count);
  void adopt(asio::ip::tcp::socket socket);
  /// Includes connections that its thread has not adopted yet.
  size_t load() const { return arriving_ + counters_.connections_open; }
  /// Across all servers.
  size_t open_connections() const;
  void reject_connection(asio::ip::tcp::socket socket);
  void retry_reservations();
  void sweep();
  void removed(std::list<std::shared_ptr<connection>>::iterator position);
  void post_iteration_hook();

  asio::io_context& io_;
  std::vector<http_server*> others_;
  server_options options_;
  handler handle_;
  rejection_renderer render_rejection_;
  std::function<void()> hook_;
  response_observer observer_;
  std::function<void()> drained_;
  asio::ip::tcp::acceptor acceptor_;
  asio::steady_timer timer_;
  std::shared_ptr<outbox> outbox_;
  std::list<std::shared_ptr<connection>> connections_;
  std::vector<std::weak_ptr<connection>> awaiting_memory_;
  handshake_queue handshakes_{io_};
  // All connections read here: an idle one holds no buffer.
  std::vector<char> scratch_;
  server_counters counters_;
  std::atomic<size_t> arriving_{0};
  std::chrono::steady_clock::time_point drain_deadline_{};
  bool accepting_ = false;
  bool draining_ = false;
  bool hook_posted_ = false;
};

} // namespace queen::net
