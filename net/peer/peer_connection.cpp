#include "net/peer/peer_connection.hpp"

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <optional>
#include <system_error>
#include <thread>

namespace queen::net {

namespace {

constexpr size_t read_bytes = 65536;
// So many in the longest silence, so that one that is late ends nothing.
constexpr int beats = 5;
// Above a batch of small entries, so that only a large request needs a thread.
constexpr size_t large_message_bytes = 2 << 20;

bool is_accepted_proof(std::string_view proof, const peer_options& options,
                       side prover, std::string_view dialer_hello,
                       std::string_view acceptor_hello) {
  auto proves = [&](const std::string& token) {
    return same_proof(proof,
                      prove(token, prover, dialer_hello, acceptor_hello));
  };
  return proves(options.token) ||
         std::any_of(options.accepted_tokens.begin(),
                     options.accepted_tokens.end(), proves);
}

// At the process's thread limit, an exception would end the connection's reader
// while its heartbeats go on.
std::thread run_on_thread_or_inline(const std::function<void()>& work) {
  try {
    return std::thread{work};
  } catch (const std::system_error&) {
    work();
    return {};
  }
}

} // namespace

peer_connection::peer_connection(tcp::socket socket,
                                 const peer_options& options,
                                 std::shared_ptr<asio::ssl::context> tls)
  : options_(options), stream_(std::move(socket), std::move(tls)),
    limit_(stream_.executor()), rest_(stream_.executor()), buffer_(read_bytes) {
}

void peer_connection::close(std::string why) {
  if (std::exchange(closed_, true))
    return;
  why_ = std::move(why);
  limit_.cancel();
  rest_.cancel();
  stream_.close();
}

error peer_connection::failed(const peer_stream::error_code& ec) {
  return {errc::io_failed, closed_ ? why_ : stream_.explain(ec)};
}

// -- until both know each other -----------------------------------------------

void peer_connection::limit_introduction() {
  limit_.expires_after(options_.introduction_max);
  limit_.async_wait([self = shared_from_this()](auto ec) {
    if (!ec && !self->introduced_)
      self->close("the handshake timed out");
  });
}

asio::awaitable<result<void>> peer_connection::reach(const std::string& address,
                                                     host_lookup& names) {
  auto [host, port] = split_address(address);
  auto found = co_await names.find(host, port, options_.introduction_max);
  if (!found) {
    close(found.reason().detail);
    co_return found.reason();
  }
  limit_introduction();
  peer_stream::error_code ec;
  if (!closed_)
    ec = co_await stream_.connect(std::move(*found));
  if (ec || closed_) {
    auto why = failed(ec);
    close(why.detail); // and the time limit with it
    co_return why;
  }
  co_return result<void>{};
}

asio::awaitable<result<peer_hello>>
peer_connection::introduce(side as, raft::node_id to) {
  side_ = as;
  limit_introduction();
  result<peer_hello> other = peer_hello{};
  auto ec = co_await stream_.shake(as);
  if (ec)
    other = failed(ec);
  else if (as == side::dialer)
    other = co_await meet(to);
  else
    other = co_await be_met();
  introduced_ = bool{other};
  limit_.cancel();
  if (introduced_)
    peer_ = other->from;
  else
    close(other.reason().detail);
  co_return other;
}

asio::awaitable<result<peer_hello>> peer_connection::meet(raft::node_id whom) {
  auto mine =
    encode(make_hello(options_.self, whom, options_.address, options_.process));
  auto theirs = co_await ask(frame_kind::hello, mine, frame_kind::hello);
  if (!theirs)
    co_return theirs.reason();
  auto other = decode_hello(*theirs);
  if (!other)
    co_return other.reason();
  if (other->from != whom)
    co_return error{errc::damaged,
                    "the peer is node " + std::to_string(other->from)};
  if (before_proof_)
    before_proof_();
  auto known = prove(options_.token, side::dialer, mine, *theirs);
  auto proof = co_await ask(frame_kind::proof, known, frame_kind::proof);
  if (!proof)
    co_return error{errc::io_failed,
                    proof.reason().detail +
                      " during authentication; check that QUEEN_RAFT_TOKEN is "
                      "the same on both nodes"};
  if (!is_accepted_proof(*proof, options_, side::acceptor, mine, *theirs))
    co_return error{errc::damaged, "the peer has a different QUEEN_RAFT_TOKEN"};
  co_return other;
}

asio::awaitable<result<peer_hello>> peer_connection::be_met() {
  auto theirs = co_await read_frame(frame_kind::hello);
  if (!theirs)
    co_return theirs.reason();
  auto other = decode_hello(*theirs);
  if (!other)
    co_return other.reason();
  // To a stranger, no more than its own words tell.
  auto mine =
    encode(make_hello(options_.self, other->from, {}, options_.process));
  auto proof = co_await ask(frame_kind::hello, mine, frame_kind::proof);
  if (!proof)
    co_return proof.reason();
  if (!is_accepted_proof(*proof, options_, side::dialer, *theirs, mine))
    co_return error{errc::damaged, "the peer has a different QUEEN_RAFT_TOKEN"};
  met_itself_ = made_by(options_.process, *other);
  auto stranger =
    error{errc::damaged, "the peer is node " + std::to_string(other->from) +
                           " and expected to reach node " +
                           std::to_string(other->to)};
  if (other->to != options_.self || other->from == 0)
    co_return stranger;
  // Also to a node of the same id, which looks whether there is another one.
  auto known = prove(options_.token, side::acceptor, *theirs, mine);
  auto ec = co_await say(frame_kind::proof, known);
  if (ec)
    co_return failed(ec);
  if (other->from == options_.self)
    co_return stranger;
  co_return other;
}

asio::awaitable<peer_stream::error_code>
peer_connection::say(frame_kind kind, const std::string& body) {
  std::vector<std::string> pieces;
  pieces.push_back(frame_of(kind, body));
  co_return co_await stream_.write(pieces);
}

asio::awaitable<peer_connection::text>
peer_connection::ask(frame_kind kind, const std::string& body,
                     frame_kind answer) {
  auto ec = co_await say(kind, body);
  if (ec)
    co_return failed(ec);
  co_return co_await read_frame(answer);
}

asio::awaitable<peer_connection::text>
peer_connection::read_frame(frame_kind wanted) {
  for (;;) {
    auto frame = frames_.take(unread_);
    if (frame && frame->kind == wanted)
      co_return std::move(frame->body);
    if (frame || frames_.broken())
      co_return error{errc::damaged,
                      "the peer does not speak Queen's node protocol"};
    peer_stream::error_code ec;
    auto count = co_await stream_.read(asio::buffer(buffer_), ec);
    if (ec)
      co_return failed(ec);
    unread_ = {buffer_.data(), count};
  }
}

// -- messages -----------------------------------------------------------------

asio::awaitable<std::string> peer_connection::carry(const source& next,
                                                    const sink& arrived,
                                                    const alive_sink& alive) {
  frames_.set_limit(options_.peer_message_bytes_max);
  watch_silence();
  asio::co_spawn(
    stream_.executor(),
    [self = shared_from_this(), next]() -> asio::awaitable<void> {
      co_await self->send(next);
    },
    asio::detached);
  while (!closed_) {
    auto frame = frames_.take(unread_);
    if (frame)
      frame_beats_ = 0;
    if (frame && frame->kind == frame_kind::peer_message) {
      auto& bytes = frame->body;
      if (bytes.size() < large_message_bytes)
        deliver(arrived.decode(std::move(bytes)), arrived);
      else
        co_await receive_large(bytes, arrived);
    } else if (frame && frame->kind == frame_kind::alive) {
      peer_traffic::add(options_.traffic->received, channel::link,
                        frame_head_bytes + frame->body.size());
      alive(frame->body);
    } else if (frames_.broken() || frame) {
      close("the peer does not speak Queen's node protocol");
    } else if (!frame) {
      peer_stream::error_code ec;
      auto count = co_await stream_.read(asio::buffer(buffer_), ec);
      if (ec)
        close(failed(ec).detail);
      heard_ = true;
      unread_ = {buffer_.data(), count};
    }
  }
  co_return why_;
}

// Decoding can outlast an election timeout, and the I/O thread carries the
// keep-alives of all connections.
asio::awaitable<void> peer_connection::receive_large(std::string& bytes,
                                                     const sink& arrived) {
  const auto executor = stream_.executor();
  asio::steady_timer finished{executor, asio::steady_timer::time_point::max()};
  std::optional<decoded> message;
  decoding_ = true;
  auto decoder = run_on_thread_or_inline([&] {
    message.emplace(arrived.decode(std::move(bytes)));
    asio::post(executor, [&finished] { finished.cancel(); });
  });
  peer_stream::error_code cancelled;
  co_await finished.async_wait(
    asio::redirect_error(asio::use_awaitable, cancelled));
  if (decoder.joinable())
    decoder.join();
  decoding_ = false;
  // Otherwise it could follow messages of the peer's next connection.
  if (!closed_ && message)
    deliver(std::move(*message), arrived);
}

void peer_connection::deliver(decoded message, const sink& arrived) {
  if (const auto accepted = arrived.deliver(std::move(message)); !accepted)
    close("the peer sent " + accepted.reason().detail);
}

void peer_connection::watch_slow_message() {
  if (frames_.partial_bytes() == 0 || !heard_)
    return;
  const auto interval = options_.silence_max / beats;
  const auto elapsed = interval * frame_beats_++;
  if (elapsed >= options_.slow_message_time &&
      elapsed < options_.slow_message_time + interval)
    options_.on_slow_message(peer_, frames_.partial_bytes());
}

std::string peer_connection::sign_of_life() {
  auto frame = frame_of(frame_kind::alive, options_.alive());
  peer_traffic::add(options_.traffic->sent, channel::link, frame.size());
  return frame;
}

asio::awaitable<void> peer_connection::send(const source& next) {
  const auto interval = options_.silence_max / beats;
  auto due = std::chrono::steady_clock::now() + interval;
  for (bool first = true; !closed_; first = false) {
    auto pieces = first ? std::vector{sign_of_life()} : next();
    if (closed_)
      break;
    if (pieces.empty()) {
      // A busy dialer sends no announcements, so an acceptor's messages must
      // not postpone its own.
      if (side_ == side::dialer)
        due = std::chrono::steady_clock::now() + interval;
      rest_.expires_at(due);
      peer_stream::error_code woken;
      co_await rest_.async_wait(
        asio::redirect_error(asio::use_awaitable, woken));
      if (woken)
        continue;
      pieces.push_back(sign_of_life());
      due = std::chrono::steady_clock::now() + interval;
    }
    auto ec = co_await stream_.write(pieces);
    if (ec)
      close(failed(ec).detail);
  }
}

void peer_connection::wake() {
  rest_.cancel();
}

// Beats are counted and no clock is read: when this process was stopped itself,
// the others were not silent.
void peer_connection::watch_silence() {
  limit_.expires_after(options_.silence_max / beats);
  limit_.async_wait([self = shared_from_this()](auto ec) {
    if (ec || self->closed_)
      return;
    self->watch_slow_message();
    const bool is_alive = std::exchange(self->heard_, false) || self->decoding_;
    self->silent_beats_ = is_alive ? 0 : self->silent_beats_ + 1;
    if (self->silent_beats_ < beats - 1)
      self->watch_silence();
    else
      self->close("the peer stopped sending heartbeats");
  });
}

} // namespace queen::net
