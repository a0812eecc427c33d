// The HTTP/1.1 edge: an io thread owns its connections, and nothing blocks it.
// One server listens, and may share what it accepts with others, each on a
// thread of its own. Requests go to one function; answers come back from any
// thread, in any order, and leave in the order of the requests. The only clock
// here is steady_clock, read by one sweep for all time-outs.

#pragma once

#include "actors/admission/request_room.hpp"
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
  std::chrono::milliseconds sweep_every{1000};
  // Before the end: a client that was just answered may be asking again, and a
  // close would leave it without an answer.
  std::chrono::milliseconds last_call{200};
  // Clients that are slow then are cut off.
  std::chrono::milliseconds drain_max{10000};
  // Past it clients are told so and sent away.
  size_t connections_max = 20000;
  // Bodies that arrive ask it for their memory; null: they take what they like.
  std::shared_ptr<actors::request_room> room;
  std::chrono::milliseconds room_hold{1000}; // they wait so long for it
  std::shared_ptr<client_tls> tls;           // null: none
  // Per connection; the server reads no further while they are in flight.
  size_t pipelined_max = 64;
};

/// Answers that wait for the io thread: many sends, one post.
class outbox : public std::enable_shared_from_this<outbox> {
public:
  explicit outbox(asio::io_context& io) : io_(io) {}
  void put(std::shared_ptr<connection> to, uint64_t slot, rendered answer);

private:
  struct item {
    std::shared_ptr<connection> to;
    uint64_t slot;
    rendered answer;
  };
  void drain();

  asio::io_context& io_;
  std::mutex mutex_;
  std::vector<item> items_;
};

/// The way back to whoever asked. Cheap to copy; only the first answer counts,
/// and one to a client that has gone is dropped.
class responder {
public:
  responder() = default;
  responder(std::shared_ptr<connection> to, uint64_t slot)
    : to_(std::move(to)), slot_(slot) {}

  /// From any thread, while the io context lives.
  void send(rendered answer) const;
  /// From the io thread, and not while a request of this client is handled: it
  /// leaves at once, unless it can leave together with pipelined ones.
  void send_from_here(rendered answer) const;
  /// From the io thread: `gone` is called there when the client goes before
  /// its answer.
  void on_closed(std::function<void()> gone) const;
  /// From the io thread, before the answer: pages of this origin may read it.
  void allow(std::string origin) const;
  /// From the io thread, before the answer: under which route it counts.
  void count_as(uint16_t route) const;
  /// From the io thread: keeps later requests of the connection behind this
  /// one.
  void pause_reading(bool paused) const;

private:
  std::shared_ptr<connection> to_;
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
  /// Whoever has the fewest gets the next connection. Before `listen`; `others`
  /// must outlive the run of this one's loop.
  void share_with(std::vector<http_server*> others) {
    others_ = std::move(others);
  }
  /// Accepts no more, closes connections that rest, lets requests in flight be
  /// answered with `Connection: close`; then calls `done`, once.
  void drain(std::function<void()> done);
  /// Renders the answer to a request that is refused before all of it was
  /// read; without one it is the plain error.
  using refusal = std::function<rendered(const error&, std::string_view method,
                                         std::string_view path)>;
  void set_refusal(refusal render) { refuse_ = std::move(render); }
  /// Called after each turn of the loop that handed over a request.
  void set_turn_hook(std::function<void()> hook) { hook_ = std::move(hook); }
  /// For the hook: once more, behind what sockets have by now.
  void take_another_turn();
  /// Called with each answer that `count_as` was said of.
  using ledger = std::function<void(uint16_t route, unsigned status,
                                    std::chrono::steady_clock::duration took)>;
  void set_ledger(ledger count) { count_ = std::move(count); }
  const server_counters& counters() const { return counters_; }

private:
  friend class connection;

  void accept();
  /// Connections that the kernel has established. False: accepting fails.
  bool accept_waiting(int most);
  void take(asio::ip::tcp::socket socket);
  /// Its connections, also those that its thread has not seen yet.
  size_t load() const { return arriving_ + counters_.connections_open; }
  /// Connections of this one and of the others.
  size_t open_connections() const;
  void turn_away(asio::ip::tcp::socket socket);
  void look_for_room();
  void sweep();
  void removed(std::list<std::shared_ptr<connection>>::iterator at);
  void request_handed_over();

  asio::io_context& io_;
  std::vector<http_server*> others_;
  server_options options_;
  handler handle_;
  refusal refuse_;
  std::function<void()> hook_;
  ledger count_;
  std::function<void()> drained_;
  asio::ip::tcp::acceptor acceptor_;
  asio::steady_timer timer_;
  std::shared_ptr<outbox> outbox_;
  std::list<std::shared_ptr<connection>> connections_;
  std::vector<std::weak_ptr<connection>> without_room_;
  // All connections read here: an idle one holds no buffer.
  std::vector<char> scratch_;
  server_counters counters_;
  std::atomic<size_t> arriving_{0};
  std::chrono::steady_clock::time_point drained_at_latest_{};
  bool accepting_ = false;
  bool draining_ = false;
  bool hook_posted_ = false;
};

} // namespace queen::net
