#include "net/http/connection.hpp"

#include "config/loopback.hpp"

#include <boost/asio/buffer.hpp>
#include <boost/beast/http/error.hpp>

#include <bit>

namespace queen::net {

namespace {

using tcp = asio::ip::tcp;
using std::chrono::seconds;

// After a rejection the client may still be sending, and a reset would make it
// lose the response. So its input is read and discarded while it keeps coming.
constexpr seconds linger_time{5}, linger_time_max{60};
// Shorter limits during shutdown.
constexpr seconds drain_linger{1}, drain_stall_window{2};
// While responses wait for memory, readers slower than 64 KB/s are
// disconnected.
constexpr std::chrono::milliseconds pressure_window{3000};
constexpr size_t pressure_rate = 64;
// Above this many unsent response bytes, no further request is read.
constexpr size_t unread_bytes_max = 1 << 20;
constexpr size_t kept_capacity = 4096;
// A half-closed client that neither acknowledges nor resets gets its response.
constexpr std::chrono::milliseconds probe_interval{2}, probe_timeout{1000};
constexpr size_t tls_record_bytes_max = 16384;

/// Assigning an empty string would keep the capacity.
void release(std::string& buffer) {
  std::string{}.swap(buffer);
}

} // namespace

connection::connection(tcp::socket socket, http_server& server)
  : socket_(std::move(socket)), server_(server), outbox_(server.outbox_),
    phase_start_(std::chrono::steady_clock::now()), input_dates_(phase_start_) {
}

void connection::start(std::list<std::shared_ptr<connection>>::iterator self) {
  self_ = self;
  boost::system::error_code ec;
  client_address_ = socket_.remote_endpoint(ec).address().to_string();
  from_loopback_ = config::is_loopback_host(client_address_);
  socket_.set_option(tcp::no_delay(true), ec);
  socket_.set_option(asio::socket_base::keep_alive(true), ec);
  socket_.non_blocking(true, ec);
  if (auto& tls = server_.options_.tls)
    tls_ = tls->new_session(socket_.native_handle());
  wait_readable();
}

void connection::reject_connection(
  std::list<std::shared_ptr<connection>>::iterator self, const error& reason) {
  self_ = self;
  if (server_.options_.tls)
    return close(); // a response would need a handshake
  boost::system::error_code ec;
  socket_.non_blocking(true, ec);
  reject(reason);
}

void connection::enter(phase next) {
  phase_ = next;
  phase_start_ = std::chrono::steady_clock::now();
}

bool connection::full() const {
  return paused_ || slots_.size() >= server_.options_.pipelined_max ||
         ready_.size() + writing_.size() - sent_ > unread_bytes_max;
}

// -- reading ------------------------------------------------------------------

void connection::wait_readable() {
  if (waiting_ || closed_ || input_closed_ || phase_ == phase::rejected)
    return;
  if (phase_ == phase::awaiting_memory ||
      (phase_ != phase::lingering && full()))
    return input_dates_.on_pause(std::chrono::steady_clock::now());
  if (input_dates_.has_backlog() && unread_bytes() == 0)
    input_dates_.on_drained();
  waiting_ = true;
  auto on_readable = [self = shared_from_this()](boost::system::error_code ec) {
    self->waiting_ = false;
    if (ec)
      return self->close();
    if (self->tls_ && !self->tls_->handshake_finished())
      return self->queue_handshake();
    self->readable();
  };
  // Input that OpenSSL has buffered does not make the socket readable.
  if (tls_ && tls_->has_buffered_input())
    asio::post(socket_.get_executor(), [on_readable] { on_readable({}); });
  else
    socket_.async_wait(tcp::socket::wait_read, on_readable);
}

void connection::queue_handshake() {
  waiting_ = true;
  input_dates_.on_pause(std::chrono::steady_clock::now());
  auto step = [self = shared_from_this()] {
    self->waiting_ = false;
    self->readable();
  };
  if (tls_->handshake_started())
    server_.handshakes_.resume(std::move(step));
  else
    server_.handshakes_.start(std::move(step));
}

size_t connection::read_some(std::vector<char>& buffer,
                             boost::system::error_code& ec) {
  return tls_ ? tls_->read_some(buffer, ec)
              : socket_.read_some(asio::buffer(buffer), ec);
}

size_t connection::write_some(std::string_view bytes,
                              boost::system::error_code& ec) {
  return tls_ ? tls_->write_some(bytes, ec)
              : socket_.write_some(asio::buffer(bytes), ec);
}

void connection::readable() {
  if (closed_ || phase_ == phase::rejected || phase_ == phase::awaiting_memory)
    return wait_readable();
  boost::system::error_code ec;
  auto& scratch = server_.scratch_;
  size_t count = read_some(scratch, ec);
  if (ec == asio::error::would_block)
    return wait_readable();
  if (ec == asio::error::eof)
    return input_ended();
  if (ec)
    return close();
  server_.counters_.bytes_in += count;
  read_meter_.add(count);
  date_input(count);
  if (last_request_ || phase_ == phase::lingering)
    return wait_readable(); // discard input after the last request
  std::string_view bytes{scratch.data(), count};
  if (pending_.empty()) {
    while (!bytes.empty() && !full() && parse(bytes)) {
    }
    if (!closed_ && !last_request_)
      pending_.assign(bytes);
  } else {
    pending_.append(bytes);
    parse_pending();
  }
  // Only chunk headers and trailers can grow this long here.
  if (parser_ && !full() && phase_ != phase::awaiting_memory &&
      pending_.size() > server_.options_.header_bytes_max)
    reject({errc::headers_too_large,
            "a chunk header or the trailers exceed the header size limit"});
  if (!closed_)
    wait_readable();
}

// An upper bound: the socket counts encrypted bytes.
size_t connection::unread_bytes() const {
  boost::system::error_code ec;
  return socket_.available(ec) +
         (tls_ && tls_->has_buffered_input() ? tls_record_bytes_max : 0);
}

void connection::date_input(size_t bytes) {
  const auto date =
    input_dates_.on_read(std::chrono::steady_clock::now(), bytes,
                         input_dates_.has_backlog() ? unread_bytes() : 0,
                         parser_ || !slots_.empty());
  // With a parser, the pending bytes belong to its request.
  if (parser_ || pending_.empty())
    unparsed_date_ = date;
}

// EOF can mean a half-close or a disconnect. To tell them apart, send the first
// bytes of the response early: a disconnected peer replies with RST.
void connection::input_ended() {
  input_closed_ = true;
  if (phase_ == phase::lingering)
    return close();
  if (parser_)
    return reject({errc::bad_request,
                   "the connection was closed in the middle of the request"});
  last_request_ = true;
  if (slots_.empty() && ready_.empty() && writing_.empty())
    return close();
  watch_for_reset();
  probe_while_waiting();
}

// A half-closed client that exits sends nothing more, so only another probe
// reveals it. Each takes one byte of the prefix, and the last byte is kept for
// the probe that precedes a lease.
void connection::probe_while_waiting() {
  if (closed_ || slots_.empty())
    return;
  if (prefix_sent_ + 1 < response_prefix.size())
    send_probe(1);
  else
    for (size_t i = 0; i < slots_.size(); ++i)
      if (auto notify = std::exchange(slots_[i].on_probes_exhausted, nullptr))
        notify();
  auto timer = std::make_shared<asio::steady_timer>(
    socket_.get_executor(), server_.options_.half_close_probe_interval);
  timer->async_wait([weak = weak_from_this(), timer](auto) {
    if (auto self = weak.lock())
      self->probe_while_waiting();
  });
}

// Bytes that are already in flight serve as the probe.
void connection::send_probe(size_t bytes) {
  if (!ready_.empty() || !writing_.empty())
    return;
  ready_ = response_prefix.substr(prefix_sent_, bytes);
  prefix_sent_ += ready_.size();
  start_write();
}

void connection::pause_reading(bool paused) {
  paused_ = paused;
  if (paused || closed_)
    return;
  if (!pending_.empty())
    parse_pending();
  wait_readable();
}

void connection::watch_for_reset() {
  if (!closed_)
    socket_.async_wait(tcp::socket::wait_error,
                       [self = shared_from_this()](auto) { self->close(); });
}

void connection::parse_pending() {
  // Taken out first: a write that ends while parsing must not parse again.
  std::string held = std::exchange(pending_, {});
  std::string_view bytes{held};
  while (!bytes.empty() && !full() && parse(bytes)) {
  }
  if (!closed_ && !last_request_)
    pending_.assign(bytes);
}

// Consumes at most one request from `bytes`. Returns false if it needs more
// input.
bool connection::parse(std::string_view& bytes) {
  if (last_request_ || phase_ == phase::awaiting_memory)
    return false;
  if (!parser_) {
    // Empty lines between requests are skipped (RFC 9112, 2.2).
    auto begin = bytes.find_first_not_of("\r\n");
    bytes.remove_prefix(begin == std::string_view::npos ? bytes.size() : begin);
    if (bytes.empty())
      return false;
    parser_ = std::make_unique<request_parser>(
      server_.options_.header_bytes_max, server_.options_.body_bytes_max);
    parser_->so_far().first_bytes = unparsed_date_;
    enter(phase::head);
  }
  beast::error_code ec;
  size_t used = parser_->put(asio::buffer(bytes.data(), bytes.size()), ec);
  bytes.remove_prefix(used);
  if (ec && ec != beast::http::error::need_more) {
    reject(parser_->rejection(ec));
    return false;
  }
  if (parser_->is_done()) {
    request_complete();
    return true;
  }
  if (parser_->is_header_done()) {
    if (phase_ == phase::head) {
      enter(phase::body);
      read_meter_.begin(phase_start_);
    }
    if (!reserve_body()) {
      enter(phase::awaiting_memory);
      server_.awaiting_memory_.push_back(weak_from_this());
      return false;
    }
    send_continue();
  }
  // A body is parsed piece by piece; a head only when it is complete.
  return used > 0 && !bytes.empty();
}

bool connection::reserve_body() {
  auto& budget = server_.options_.budget;
  auto expected = parser_->body_bytes_expected();
  auto& share = parser_->so_far().memory;
  if (!budget || expected <= share.bytes())
    return true;
  if (!memory_budget::reserve_partial(budget, share, expected))
    return false;
  parser_->reserve(expected);
  return true;
}

void connection::retry_reservation() {
  if (closed_ || phase_ != phase::awaiting_memory)
    return;
  if (!reserve_body()) {
    server_.awaiting_memory_.push_back(weak_from_this());
    return;
  }
  enter(phase::body);
  read_meter_.begin(phase_start_);
  send_continue();
  if (!pending_.empty())
    parse_pending();
  wait_readable();
}

// 100 Continue must follow the responses to earlier requests.
void connection::send_continue() {
  if (phase_ != phase::body || !slots_.empty() || !parser_->wants_continue())
    return;
  parser_->continued();
  read_meter_.begin(std::chrono::steady_clock::now());
  ready_ += "HTTP/1.1 100 Continue\r\n\r\n";
  start_write();
}

void connection::request_complete() {
  http_request request = parser_->take();
  request.from_loopback = from_loopback_;
  request.client_address = client_address_;
  parser_.reset();
  enter(phase::idle);
  last_request_ = !request.keep_alive || server_.draining_;
  response_framing framing{request.method == "HEAD", last_request_,
                           request.http_1_0};
  slots_.push_back({std::nullopt, {}, framing});
  ++server_.counters_.requests;
  uint64_t id = first_slot_ + slots_.size() - 1;
  server_.handle_(std::move(request), responder{shared_from_this(), id});
  server_.post_iteration_hook();
}

void connection::reject(const error& reason) {
  auto response =
    parser_ && server_.render_rejection_
      ? server_.render_rejection_(reason, parser_->so_far().method,
                                  parser_->so_far().path())
      : render_error(reason);
  parser_.reset();
  release(pending_);
  last_request_ = true;
  enter(phase::rejected);
  slots_.push_back({std::move(response), {}, {false, true, false}});
  flush();
}

// -- responses ----------------------------------------------------------------

void connection::put(uint64_t id, http_response response) {
  if (closed_ || id < first_slot_ || id - first_slot_ >= slots_.size())
    return;
  auto& target = slots_[id - first_slot_];
  if (!target.response) {
    if (target.route != UINT16_MAX && server_.observer_)
      server_.observer_(target.route, response.status,
                        std::chrono::steady_clock::now() - target.start);
    target.response = std::move(response);
  }
  target.on_disconnect = nullptr;
}

void connection::on_closed(uint64_t id, std::function<void()> on_disconnect) {
  if (closed_)
    return on_disconnect();
  if (id >= first_slot_ && id - first_slot_ < slots_.size())
    slots_[id - first_slot_].on_disconnect = std::move(on_disconnect);
}

void connection::on_probes_exhausted(uint64_t id,
                                     std::function<void()> on_exhausted) {
  if (!closed_ && id >= first_slot_ && id - first_slot_ < slots_.size())
    slots_[id - first_slot_].on_probes_exhausted = std::move(on_exhausted);
}

void connection::allow(uint64_t id, std::string origin) {
  if (!closed_ && id >= first_slot_ && id - first_slot_ < slots_.size())
    slots_[id - first_slot_].framing.origin = std::move(origin);
}

void connection::count_as(uint64_t id, uint16_t route) {
  if (closed_ || id < first_slot_ || id - first_slot_ >= slots_.size())
    return;
  slots_[id - first_slot_].route = route;
  slots_[id - first_slot_].start = phase_start_; // when it was complete
}

// A lease stays with the client from the first byte of its response. A client
// that stopped sending may be gone, so its response waits for the probe.
bool connection::may_send_lease() {
  if (probe_ == probe::none && peer_stopped_sending(socket_.native_handle())) {
    probe_ = probe::running;
    await_probe(std::chrono::steady_clock::now() + probe_timeout);
  }
  return probe_ != probe::running;
}

void connection::await_probe(time_point deadline) {
  auto timer = std::make_shared<asio::steady_timer>(socket_.get_executor(),
                                                    probe_interval);
  timer->async_wait([self = shared_from_this(), timer, deadline](auto) {
    if (self->closed_)
      return;
    const auto outcome = check_probe(self->socket_.native_handle());
    if (outcome == probe_result::reset)
      return self->close();
    if (outcome == probe_result::pending &&
        std::chrono::steady_clock::now() < deadline)
      return self->await_probe(deadline);
    self->probe_ = probe::finished;
    self->flush();
  });
}

void connection::flush() {
  if (closed_ || close_after_)
    return;
  size_t count = 0;
  for (; count < slots_.size() && slots_[count].response; ++count) {
    auto& response = slots_[count].response;
    auto& framing = slots_[count].framing;
    if (response->pending_delivery && !may_send_lease())
      break;
    bool last = slots_.size() == count + 1;
    framing.close =
      framing.close || (last && (server_.draining_ || input_closed_));
    framing.prefix_sent = std::exchange(prefix_sent_, 0);
    close_after_ = framing.close;
    auto status_class = response->status / 100;
    if (status_class < 6)
      ++server_.counters_.responses[status_class];
    if (response->pending_delivery)
      leases_.add(written_bytes_ + writing_.size() - sent_ + ready_.size(),
                  std::move(response->pending_delivery));
    append_response(ready_, *response, framing);
  }
  if (count == 0) {
    if (probe_ == probe::running)
      send_probe(response_prefix.size());
    return;
  }
  if (probe_ == probe::finished)
    probe_ = probe::none; // a later lease needs a probe of its own
  // Before the responses give up their reservations.
  if (ready_.size() > memory_budget::small_response_bytes)
    reserve_unsent();
  last_request_ = last_request_ || close_after_;
  slots_.erase(slots_.begin(), slots_.begin() + static_cast<long>(count));
  first_slot_ += count;
  if (phase_ == phase::idle || phase_ == phase::head)
    phase_start_ = std::chrono::steady_clock::now();
  if (parser_)
    send_continue();
  start_write();
}

void connection::start_write() {
  if (!writing_.empty() || ready_.empty() || closed_)
    return;
  writing_.swap(ready_);
  write_some();
}

// Most responses fit the socket buffer and need no asynchronous wait.
void connection::write_some() {
  boost::system::error_code ec;
  bool first = sent_ == 0;
  while (sent_ < writing_.size() && !ec) {
    size_t count = write_some(std::string_view{writing_}.substr(sent_), ec);
    sent_ += count;
    written_bytes_ += count;
    write_meter_.add(count);
  }
  // OpenSSL keeps a record that it could not write, and may finish it later.
  const bool record_pending = tls_ && ec == asio::error::would_block;
  leases_.sent(written_bytes_ + (record_pending ? tls_record_bytes_max : 0));
  if (ec && ec != asio::error::would_block)
    return close();
  if (sent_ == writing_.size())
    return written();
  if (first)
    write_meter_.begin(std::chrono::steady_clock::now());
  reserve_unsent();
  socket_.async_wait(tcp::socket::wait_write,
                     [self = shared_from_this()](auto failure) {
                       if (self->closed_)
                         return;
                       failure ? self->close() : self->write_some();
                     });
}

void connection::reserve_unsent() {
  if (server_.options_.budget)
    memory_budget::charge_response(server_.options_.budget, unsent_memory_,
                                   writing_.size() + ready_.size());
}

void connection::written() {
  unsent_memory_.release();
  server_.counters_.bytes_out += writing_.size();
  writing_.clear();
  sent_ = 0;
  if (writing_.capacity() > kept_capacity)
    release(writing_);
  if (!ready_.empty())
    return start_write();
  if (close_after_)
    return linger();
  if (!pending_.empty())
    parse_pending();
  wait_readable();
}

void connection::linger() {
  if (input_closed_)
    return close();
  boost::system::error_code ec;
  if (tls_)
    tls_->shutdown();
  socket_.shutdown(tcp::socket::shutdown_send, ec);
  release(pending_);
  enter(phase::lingering);
  read_meter_.begin(phase_start_);
  wait_readable();
}

// -- timeouts and closing -----------------------------------------------------

void connection::check(time_point now) {
  auto age = now - phase_start_;
  auto& limits = server_.options_;
  bool draining = server_.draining_;
  if (draining && now > server_.drain_deadline_)
    return close();
  // An incomplete request head may be dropped: nothing has been accepted yet.
  bool idle = (phase_ == phase::idle || phase_ == phase::head) &&
              slots_.empty() && writing_.empty();
  boost::system::error_code ec;
  // The grace also counts from the start of the drain, in which a proxy uses up
  // its pooled connections before it learns that the node is leaving.
  const auto drain_start = server_.drain_deadline_ - limits.drain_max;
  if (draining && idle &&
      std::min(age, now - drain_start) > limits.drain_grace &&
      socket_.available(ec) == 0)
    return close();
  // The client reads nothing, or so slowly that others wait for its memory.
  bool pressed = limits.budget && limits.budget->under_response_pressure();
  if (!writing_.empty() &&
      (write_meter_.stalled(now, draining ? drain_stall_window
                                          : limits.idle_timeout) ||
       (pressed &&
        write_meter_.slower_than(now, pressure_window, pressure_rate))))
    return close();
  switch (phase_) {
  case phase::idle:
    if (slots_.empty() && writing_.empty() && age > limits.idle_timeout)
      close();
    return;
  case phase::head:
    if (slots_.empty() && age > limits.header_timeout)
      reject({errc::request_timeout, {}});
    return;
  case phase::body:
    if (!slots_.empty() && parser_->wants_continue())
      read_meter_.begin(now); // it is waiting for 100 Continue
    else if (read_meter_.stalled(now, draining ? drain_stall_window
                                               : limits.body_timeout))
      reject({errc::request_timeout, {}});
    return;
  case phase::awaiting_memory:
    if (age > limits.budget_wait)
      reject({errc::overloaded,
              "the memory budget for requests is exhausted; retry later"});
    return;
  case phase::rejected:
    if (slots_.empty() && age > limits.idle_timeout)
      close();
    return;
  case phase::lingering:
    if (age > linger_time_max || read_meter_.stalled(now, linger_time) ||
        (draining && age > drain_linger))
      close();
    return;
  }
}

void connection::close() {
  if (closed_)
    return;
  closed_ = true;
  auto self = shared_from_this(); // the server's list may hold the last one
  boost::system::error_code ec;
  socket_.close(ec);
  leases_.release_unsent();
  // A responder may keep this object alive for long.
  release(ready_);
  release(writing_);
  sent_ = 0;
  unsent_memory_.release();
  parser_.reset(); // releases the body's reservation
  auto abandoned = std::move(slots_);
  slots_.clear();
  for (auto& pending : abandoned)
    if (!pending.response && pending.on_disconnect)
      pending.on_disconnect();
  server_.removed(self_);
}

} // namespace queen::net
