// One client: bytes in, requests out in order, answers back in that order.
// Lives on the io thread. Talks to its server and never to the engine.

#pragma once

#include "net/http/client_tls.hpp"
#include "net/http/lease_guard.hpp"
#include "net/http/pace.hpp"
#include "net/http/response.hpp"
#include "net/http/server.hpp"

namespace queen::net {

class connection : public std::enable_shared_from_this<connection> {
public:
  using time_point = std::chrono::steady_clock::time_point;

  connection(asio::ip::tcp::socket socket, http_server& server);

  void start(std::list<std::shared_ptr<connection>>::iterator self);
  /// There are too many: it gets that answer before it has asked anything.
  void turn_away(std::list<std::shared_ptr<connection>>::iterator self,
                 const error& why);
  void put(uint64_t slot, rendered answer);
  void on_closed(uint64_t slot, std::function<void()> gone);
  void allow(uint64_t slot, std::string origin);
  void count_as(uint64_t slot, uint16_t route);
  /// Sends what is ready, in order.
  void flush();
  /// There may be room for the body that waits for it.
  void look_for_room();
  /// While paused, no further request is parsed.
  void pause_reading(bool paused);
  /// Closes what has taken too long.
  void check(time_point now);
  void close();
  /// More than one of its requests is read and not answered.
  bool pipelines() const { return slots_.size() > 1 || !pending_.empty(); }
  outbox& answers() { return *outbox_; }

private:
  struct slot {
    std::optional<rendered> answer;
    std::function<void()> gone;
    answer_shape shape;
    uint16_t route = UINT16_MAX;
    time_point begun{};
  };
  enum class probe : uint8_t { none, running, finished };
  // no_room: the body on its way is larger than what is free in memory.
  enum class phase : uint8_t { idle, head, body, no_room, refused, lingering };

  void wait_readable();
  void readable();
  void take_bytes();
  bool parse(std::string_view& bytes);
  bool take_room();
  void tell_to_go_on();
  void request_complete();
  void refuse(const error& why);
  void input_ended();
  void linger();
  void start_write();
  void write_some();
  void written();
  void watch_for_reset();
  void count_unread();
  bool may_send_lease();
  void send_probe();
  void await_probe(time_point deadline);
  bool full() const;
  void enter(phase next);

  size_t read_some(std::vector<char>& into, boost::system::error_code& ec);
  size_t write_some(std::string_view bytes, boost::system::error_code& ec);

  asio::ip::tcp::socket socket_;
  std::unique_ptr<tls_session> tls_; // null: none
  http_server& server_;
  std::shared_ptr<outbox> outbox_;
  std::list<std::shared_ptr<connection>>::iterator self_;
  std::unique_ptr<request_parser> parser_; // none between requests
  std::string pending_;                    // read, not yet parsed
  std::vector<slot> slots_;                // requests in flight, in order
  uint64_t first_slot_ = 0;
  std::string ready_;   // serialised, to be written next
  std::string writing_; // on its way to the kernel, which has `sent_` of it
  size_t sent_ = 0;
  uint64_t written_bytes_ = 0; // by the kernel's account, since the start
  lease_guard leases_;
  time_point since_; // when the phase began
  pace in_, out_;
  actors::request_room::share unread_; // of answers that do not leave at once
  phase phase_ = phase::idle;
  probe probe_ = probe::none;
  bool paused_ = false;
  bool from_here_ = false; // the client has a loopback address
  bool waiting_ = false;
  bool last_request_ = false; // no further request is read
  bool input_over_ = false;   // the client has said that it sends no more
  bool begun_ = false;        // the first bytes of the next answer are sent
  bool close_after_ = false;  // the answer that says so is serialised
  bool closed_ = false;
};

} // namespace queen::net
