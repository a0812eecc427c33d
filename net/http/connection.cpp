#include "net/http/connection.hpp"

#include "config/loopback.hpp"

#include <boost/asio/buffer.hpp>
#include <boost/beast/http/error.hpp>

#include <bit>

namespace queen::net {

namespace {

using tcp = asio::ip::tcp;
using std::chrono::seconds;

// After a refusal the client may still be sending, and would lose the answer
// if the connection were reset under it. So what it sends is read, and thrown
// away, for as long as it keeps coming.
constexpr seconds linger_time{5}, linger_time_max{60};
// The same while the node stops.
constexpr seconds last_linger{1}, last_pace{2};
// While too many answers wait, readers under 64 KB/s give way.
constexpr std::chrono::milliseconds pressed_span{3000};
constexpr size_t pressed_rate = 64;
// Answers that a client does not read stop the reading of its requests.
constexpr size_t unread_bytes_max = 1 << 20;
constexpr size_t kept_capacity = 4096;
// A half-closed client that neither acknowledges nor resets gets its response.
constexpr std::chrono::milliseconds probe_interval{2}, probe_timeout{1000};
constexpr size_t tls_record_bytes_max = 16384;

/// A string that is assigned an empty one keeps its memory.
void release(std::string& buffer) {
  std::string{}.swap(buffer);
}

} // namespace

connection::connection(tcp::socket socket, http_server& server)
  : socket_(std::move(socket)), server_(server), outbox_(server.outbox_),
    since_(std::chrono::steady_clock::now()) {}

void connection::start(std::list<std::shared_ptr<connection>>::iterator self) {
  self_ = self;
  boost::system::error_code ec;
  from_here_ =
    config::is_loopback_host(socket_.remote_endpoint(ec).address().to_string());
  socket_.set_option(tcp::no_delay(true), ec);
  socket_.set_option(asio::socket_base::keep_alive(true), ec);
  socket_.non_blocking(true, ec);
  if (auto& tls = server_.options_.tls)
    tls_ = tls->begin(socket_.native_handle());
  wait_readable();
}

void connection::turn_away(std::list<std::shared_ptr<connection>>::iterator at,
                           const error& why) {
  self_ = at;
  if (server_.options_.tls)
    return close(); // to tell it so would take a handshake
  boost::system::error_code ec;
  socket_.non_blocking(true, ec);
  refuse(why);
}

void connection::enter(phase next) {
  phase_ = next;
  since_ = std::chrono::steady_clock::now();
}

bool connection::full() const {
  return paused_ || slots_.size() >= server_.options_.pipelined_max ||
         ready_.size() + writing_.size() - sent_ > unread_bytes_max;
}

// -- reading ------------------------------------------------------------------

void connection::wait_readable() {
  if (waiting_ || closed_ || input_over_ || phase_ == phase::refused ||
      phase_ == phase::no_room || (phase_ != phase::lingering && full()))
    return;
  waiting_ = true;
  auto go_on = [self = shared_from_this()](boost::system::error_code ec) {
    self->waiting_ = false;
    if (ec)
      return self->close();
    self->readable();
  };
  // What is off the socket already makes nobody readable.
  if (tls_ && tls_->has_more())
    asio::post(socket_.get_executor(), [go_on] { go_on({}); });
  else
    socket_.async_wait(tcp::socket::wait_read, go_on);
}

size_t connection::read_some(std::vector<char>& into,
                             boost::system::error_code& ec) {
  return tls_ ? tls_->read_some(into, ec)
              : socket_.read_some(asio::buffer(into), ec);
}

size_t connection::write_some(std::string_view bytes,
                              boost::system::error_code& ec) {
  return tls_ ? tls_->write_some(bytes, ec)
              : socket_.write_some(asio::buffer(bytes), ec);
}

void connection::readable() {
  if (closed_ || phase_ == phase::refused || phase_ == phase::no_room)
    return;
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
  in_.moved(count);
  if (last_request_ || phase_ == phase::lingering)
    return wait_readable(); // what follows the last request is none
  std::string_view bytes{scratch.data(), count};
  if (pending_.empty()) {
    while (!bytes.empty() && !full() && parse(bytes)) {
    }
    if (!closed_ && !last_request_)
      pending_.assign(bytes);
  } else {
    pending_.append(bytes);
    take_bytes();
  }
  // Only the lines around chunks and trailers can get so long here.
  if (parser_ && !full() && phase_ != phase::no_room &&
      pending_.size() > server_.options_.header_bytes_max)
    refuse({errc::headers_too_large, "a chunk's header or the trailers are "
                                     "over their ceiling"});
  if (!closed_)
    wait_readable();
}

// The client sends no more. It may still wait for its answers, or may have
// gone: its first answer begins at once, and who has gone will reset the
// connection for that.
void connection::input_ended() {
  input_over_ = true;
  if (phase_ == phase::lingering)
    return close();
  if (parser_)
    return refuse({errc::bad_request, "the connection ended in the midst of "
                                      "the request"});
  last_request_ = true;
  if (slots_.empty() && ready_.empty() && writing_.empty())
    return close();
  watch_for_reset();
  send_probe();
}

// Bytes that are on their way already serve as the probe.
void connection::send_probe() {
  if (begun_ || !ready_.empty() || !writing_.empty())
    return;
  begun_ = true;
  ready_ = answer_begin;
  start_write();
}

void connection::pause_reading(bool paused) {
  paused_ = paused;
  if (paused || closed_)
    return;
  if (!pending_.empty())
    take_bytes();
  wait_readable();
}

void connection::watch_for_reset() {
  if (!closed_)
    socket_.async_wait(tcp::socket::wait_error,
                       [self = shared_from_this()](auto) { self->close(); });
}

void connection::take_bytes() {
  // Taken out first: a write that ends while parsing must not parse again.
  std::string held = std::exchange(pending_, {});
  std::string_view bytes{held};
  while (!bytes.empty() && !full() && parse(bytes)) {
  }
  if (!closed_ && !last_request_)
    pending_.assign(bytes);
}

// Takes at most one request off `bytes`; false when it needs more of them.
bool connection::parse(std::string_view& bytes) {
  if (last_request_ || phase_ == phase::no_room)
    return false;
  if (!parser_) {
    // Empty lines between requests are skipped (RFC 9112, 2.2).
    auto begin = bytes.find_first_not_of("\r\n");
    bytes.remove_prefix(begin == std::string_view::npos ? bytes.size() : begin);
    if (bytes.empty())
      return false;
    parser_ = std::make_unique<request_parser>(
      server_.options_.header_bytes_max, server_.options_.body_bytes_max);
    enter(phase::head);
  }
  beast::error_code ec;
  size_t used = parser_->put(asio::buffer(bytes.data(), bytes.size()), ec);
  bytes.remove_prefix(used);
  if (ec && ec != beast::http::error::need_more) {
    refuse(parser_->refusal(ec));
    return false;
  }
  if (parser_->is_done()) {
    request_complete();
    return true;
  }
  if (parser_->is_header_done()) {
    if (phase_ == phase::head) {
      enter(phase::body);
      in_.begin(since_);
    }
    if (!take_room()) {
      enter(phase::no_room);
      server_.without_room_.push_back(weak_from_this());
      return false;
    }
    tell_to_go_on();
  }
  // A body is parsed piece by piece; a head only when it is complete.
  return used > 0 && !bytes.empty();
}

bool connection::take_room() {
  auto& room = server_.options_.room;
  auto wanted = parser_->body_bytes_expected();
  auto& share = parser_->so_far().room;
  if (!room || wanted <= share.bytes())
    return true;
  if (!actors::request_room::arrive(room, share, wanted))
    return false;
  parser_->reserve(wanted);
  return true;
}

void connection::look_for_room() {
  if (closed_ || phase_ != phase::no_room)
    return;
  if (!take_room()) {
    server_.without_room_.push_back(weak_from_this());
    return;
  }
  enter(phase::body);
  in_.begin(since_);
  tell_to_go_on();
  if (!pending_.empty())
    take_bytes();
  wait_readable();
}

// Answers keep their order, so whoever asked before has its own first.
void connection::tell_to_go_on() {
  if (phase_ != phase::body || !slots_.empty() || !parser_->wants_continue())
    return;
  parser_->continued();
  in_.begin(std::chrono::steady_clock::now());
  ready_ += "HTTP/1.1 100 Continue\r\n\r\n";
  start_write();
}

void connection::request_complete() {
  http_request request = parser_->take();
  request.from_here = from_here_;
  parser_.reset();
  enter(phase::idle);
  last_request_ = !request.keep_alive || server_.draining_;
  answer_shape shape{request.method == "HEAD", last_request_, request.http_1_0};
  slots_.push_back({std::nullopt, {}, shape});
  ++server_.counters_.requests;
  uint64_t id = first_slot_ + slots_.size() - 1;
  server_.handle_(std::move(request), responder{shared_from_this(), id});
  server_.request_handed_over();
}

void connection::refuse(const error& why) {
  auto answer =
    parser_ && server_.refuse_
      ? server_.refuse_(why, parser_->so_far().method, parser_->so_far().path())
      : render_error(why);
  parser_.reset();
  release(pending_);
  last_request_ = true;
  enter(phase::refused);
  slots_.push_back({std::move(answer), {}, {false, true, false}});
  flush();
}

// -- answers ------------------------------------------------------------------

void connection::put(uint64_t id, rendered answer) {
  if (closed_ || id < first_slot_ || id - first_slot_ >= slots_.size())
    return;
  auto& at = slots_[id - first_slot_];
  if (!at.answer) {
    if (at.route != UINT16_MAX && server_.count_)
      server_.count_(at.route, answer.status,
                     std::chrono::steady_clock::now() - at.begun);
    at.answer = std::move(answer);
  }
  at.gone = nullptr;
}

void connection::on_closed(uint64_t id, std::function<void()> gone) {
  if (closed_)
    return gone();
  if (id >= first_slot_ && id - first_slot_ < slots_.size())
    slots_[id - first_slot_].gone = std::move(gone);
}

void connection::allow(uint64_t id, std::string origin) {
  if (!closed_ && id >= first_slot_ && id - first_slot_ < slots_.size())
    slots_[id - first_slot_].shape.origin = std::move(origin);
}

void connection::count_as(uint64_t id, uint16_t route) {
  if (closed_ || id < first_slot_ || id - first_slot_ >= slots_.size())
    return;
  slots_[id - first_slot_].route = route;
  slots_[id - first_slot_].begun = std::chrono::steady_clock::now();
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
  for (; count < slots_.size() && slots_[count].answer; ++count) {
    auto& [answer, gone, shape, route, begun] = slots_[count];
    if (answer->gives && !may_send_lease())
      break;
    bool last = slots_.size() == count + 1;
    shape.close = shape.close || (last && (server_.draining_ || input_over_));
    shape.begun = std::exchange(begun_, false);
    close_after_ = shape.close;
    auto kind = answer->status / 100;
    if (kind < 6)
      ++server_.counters_.answers[kind];
    if (answer->gives)
      leases_.add(written_bytes_ + writing_.size() - sent_ + ready_.size(),
                  std::move(answer->gives));
    append_response(ready_, *answer, shape);
  }
  if (count == 0) {
    if (probe_ == probe::running)
      send_probe();
    return;
  }
  // Before the responses give up their reservations.
  if (ready_.size() > actors::request_room::small_response_bytes)
    count_unread();
  last_request_ = last_request_ || close_after_;
  slots_.erase(slots_.begin(), slots_.begin() + static_cast<long>(count));
  first_slot_ += count;
  if (phase_ == phase::idle || phase_ == phase::head)
    since_ = std::chrono::steady_clock::now();
  if (parser_)
    tell_to_go_on();
  start_write();
}

void connection::start_write() {
  if (!writing_.empty() || ready_.empty() || closed_)
    return;
  writing_.swap(ready_);
  write_some();
}

// Most answers fit the kernel's buffer: no handler, no turn of the loop.
void connection::write_some() {
  boost::system::error_code ec;
  bool first = sent_ == 0;
  while (sent_ < writing_.size() && !ec) {
    size_t count = write_some(std::string_view{writing_}.substr(sent_), ec);
    sent_ += count;
    written_bytes_ += count;
    out_.moved(count);
  }
  // OpenSSL keeps a record that it could not write, and may finish it later.
  const bool record_pending = tls_ && ec == asio::error::would_block;
  leases_.sent(written_bytes_ + (record_pending ? tls_record_bytes_max : 0));
  if (ec && ec != asio::error::would_block)
    return close();
  if (sent_ == writing_.size())
    return written();
  if (first)
    out_.begin(std::chrono::steady_clock::now());
  count_unread();
  socket_.async_wait(tcp::socket::wait_write,
                     [self = shared_from_this()](auto failed) {
                       if (self->closed_)
                         return;
                       failed ? self->close() : self->write_some();
                     });
}

void connection::count_unread() {
  if (server_.options_.room)
    actors::request_room::keep(server_.options_.room, unread_,
                               writing_.size() + ready_.size());
}

void connection::written() {
  unread_.release();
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
    take_bytes();
  wait_readable();
}

void connection::linger() {
  if (input_over_)
    return close();
  boost::system::error_code ec;
  if (tls_)
    tls_->end();
  socket_.shutdown(tcp::socket::shutdown_send, ec);
  release(pending_);
  enter(phase::lingering);
  in_.begin(since_);
  wait_readable();
}

// -- its end ------------------------------------------------------------------

void connection::check(time_point now) {
  auto age = now - since_;
  auto& limits = server_.options_;
  bool last_call = server_.draining_;
  if (last_call && now > server_.drained_at_latest_)
    return close();
  // The head of a request is nothing yet that anyone has promised.
  bool rests = (phase_ == phase::idle || phase_ == phase::head) &&
               slots_.empty() && writing_.empty();
  boost::system::error_code ec;
  if (last_call && rests && age > limits.last_call &&
      socket_.available(ec) == 0)
    return close();
  // It does not read its answers, or so slowly that others get none for it.
  bool pressed = limits.room && limits.room->responses_pressed();
  if (!writing_.empty() &&
      (out_.stalls(now, last_call ? last_pace : limits.idle_timeout) ||
       (pressed && out_.slower_than(now, pressed_span, pressed_rate))))
    return close();
  switch (phase_) {
  case phase::idle:
    if (slots_.empty() && writing_.empty() && age > limits.idle_timeout)
      close();
    return;
  case phase::head:
    if (slots_.empty() && age > limits.header_timeout)
      refuse({errc::request_timeout, {}});
    return;
  case phase::body:
    if (!slots_.empty() && parser_->wants_continue())
      in_.begin(now); // it waits for a word that others keep back
    else if (in_.stalls(now, last_call ? last_pace : limits.body_timeout))
      refuse({errc::request_timeout, {}});
    return;
  case phase::no_room:
    if (age > limits.room_hold)
      refuse({errc::overloaded, "too many bytes are in flight already"});
    return;
  case phase::refused:
    if (slots_.empty() && age > limits.idle_timeout)
      close();
    return;
  case phase::lingering:
    if (age > linger_time_max || in_.stalls(now, linger_time) ||
        (last_call && age > last_linger))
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
  unread_.release();
  parser_.reset(); // and its room
  auto left = std::move(slots_);
  slots_.clear();
  for (auto& at : left)
    if (!at.answer && at.gone)
      at.gone();
  server_.removed(self_);
}

} // namespace queen::net
