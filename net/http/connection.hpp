// One client connection: parses requests, and writes their responses in request
// order. Belongs to its server's io thread.

#pragma once

#include "net/http/client_tls.hpp"
#include "net/http/lease_guard.hpp"
#include "net/http/response.hpp"
#include "net/http/server.hpp"
#include "net/http/transfer_meter.hpp"

namespace queen::net {

class connection : public std::enable_shared_from_this<connection> {
public:
  using time_point = std::chrono::steady_clock::time_point;

  connection(asio::ip::tcp::socket socket, http_server& server);

  void start(std::list<std::shared_ptr<connection>>::iterator self);
  /// Responds with `reason` without reading a request, because the server is at
  /// its connection limit.
  void reject_connection(std::list<std::shared_ptr<connection>>::iterator self,
                         const error& reason);
  void put(uint64_t slot, http_response response);
  void on_closed(uint64_t slot, std::function<void()> on_disconnect);
  void on_probes_exhausted(uint64_t slot, std::function<void()> on_exhausted);
  void allow(uint64_t slot, std::string origin);
  void count_as(uint64_t slot, uint16_t route);
  /// Sends what is ready, in order.
  void flush();
  /// Called when memory may have become free for a waiting body.
  void retry_reservation();
  /// While paused, no further request is parsed.
  void pause_reading(bool paused);
  /// Enforces the timeouts.
  void check(time_point now);
  void close();
  /// Whether more than one request is waiting for its response.
  bool pipelines() const { return slots_.size() > 1 || !pending_.empty(); }
  outbox& response_outbox() { return *outbox_; }

private:
  struct slot {
    std::optional<http_response> response;
    std::function<void()> on_disconnect;
    response_framing framing;
    uint16_t route = UINT16_MAX;
    time_point start{};
    std::function<void()> on_probes_exhausted = {};
  };
  enum class probe : uint8_t { none, running, finished };
  enum class phase : uint8_t {
    idle,
    head,
    body,
    awaiting_memory,
    rejected,
    lingering
  };

  void wait_readable();
  void queue_handshake();
  void readable();
  size_t unread_bytes() const;
  void date_input(size_t bytes);
  void parse_pending();
  bool parse(std::string_view& bytes);
  bool reserve_body();
  void send_continue();
  void request_complete();
  void reject(const error& reason);
  void input_ended();
  void linger();
  void start_write();
  void write_some();
  void written();
  void watch_for_reset();
  void reserve_unsent();
  bool may_send_lease();
  void probe_while_waiting();
  void send_probe(size_t bytes);
  void await_probe(time_point deadline);
  bool full() const;
  void enter(phase next);

  size_t read_some(std::vector<char>& buffer, boost::system::error_code& ec);
  size_t write_some(std::string_view bytes, boost::system::error_code& ec);

  asio::ip::tcp::socket socket_;
  std::unique_ptr<tls_session> tls_; // null: none
  http_server& server_;
  std::shared_ptr<outbox> outbox_;
  std::list<std::shared_ptr<connection>>::iterator self_;
  std::unique_ptr<request_parser> parser_; // none between requests
  std::string client_address_;
  std::string pending_;     // read, not yet parsed
  std::vector<slot> slots_; // requests in flight, in order
  uint64_t first_slot_ = 0;
  std::string ready_;   // serialised, to be written next
  std::string writing_; // being written; the kernel has `sent_` bytes of it
  size_t sent_ = 0;
  uint64_t written_bytes_ = 0; // accepted by the kernel in total
  size_t prefix_sent_ = 0;     // of the next response's `response_prefix`
  lease_guard leases_;
  time_point phase_start_;
  input_dates input_dates_;
  input_date unparsed_date_; // of the oldest bytes that begin a request
  transfer_meter read_meter_, write_meter_;
  memory_budget::allocation
    unsent_memory_; // for responses that did not fit the socket buffer
  phase phase_ = phase::idle;
  probe probe_ = probe::none;
  bool paused_ = false;
  bool from_loopback_ = false;
  bool waiting_ = false;
  bool last_request_ = false; // no further request is read
  bool input_closed_ = false; // the client has half-closed
  bool close_after_ = false;  // a `Connection: close` response is serialised
  bool closed_ = false;
};

} // namespace queen::net
