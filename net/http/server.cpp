#include "net/http/server.hpp"

#include "net/http/connection.hpp"

#include <boost/asio/dispatch.hpp>
#include <boost/asio/post.hpp>

namespace queen::net {

namespace {

using tcp = asio::ip::tcp;

constexpr size_t scratch_bytes = 65536;
constexpr int backlog = 4096;
// So many clients at once hear why they are sent away; others only see that
// they are.
constexpr size_t turned_away_max = 64;
constexpr int accepted_a_turn = 16;

} // namespace

void outbox::put(std::shared_ptr<connection> to, uint64_t slot,
                 rendered answer) {
  bool first = false;
  {
    std::lock_guard lock{mutex_};
    first = items_.empty();
    items_.push_back({std::move(to), slot, std::move(answer)});
  }
  if (first)
    asio::post(io_, [self = shared_from_this()] { self->drain(); });
}

void outbox::drain() {
  std::vector<item> items;
  {
    std::lock_guard lock{mutex_};
    items.swap(items_);
  }
  for (auto& each : items)
    each.to->put(each.slot, std::move(each.answer));
  // After all are in place, so that pipelined answers leave together.
  for (auto& each : items)
    each.to->flush();
}

void responder::send(rendered answer) const {
  to_->answers().put(to_, slot_, std::move(answer));
}

void responder::send_from_here(rendered answer) const {
  if (to_->pipelines())
    return send(std::move(answer));
  to_->put(slot_, std::move(answer));
  to_->flush();
}

void responder::on_closed(std::function<void()> gone) const {
  to_->on_closed(slot_, std::move(gone));
}

void responder::allow(std::string origin) const {
  to_->allow(slot_, std::move(origin));
}

void responder::count_as(uint16_t route) const {
  to_->count_as(slot_, route);
}

void responder::pause_reading(bool paused) const {
  to_->pause_reading(paused);
}

http_server::http_server(asio::io_context& io, server_options options,
                         handler handle)
  : io_(io), options_(std::move(options)), handle_(std::move(handle)),
    acceptor_(io), timer_(io), outbox_(std::make_shared<outbox>(io)),
    scratch_(scratch_bytes) {
  if (options_.room)
    options_.room->on_room(
      this, [this] { asio::post(io_, [this] { look_for_room(); }); });
}

http_server::~http_server() {
  if (options_.room)
    options_.room->on_room(this, {});
}

result<uint16_t> http_server::listen() {
  boost::system::error_code ec;
  auto address = asio::ip::make_address(options_.address, ec);
  tcp::endpoint at{address, options_.port};
  if (!ec)
    acceptor_.open(at.protocol(), ec);
  if (!ec)
    acceptor_.set_option(tcp::acceptor::reuse_address(true), ec);
  if (!ec)
    acceptor_.bind(at, ec);
  if (!ec)
    acceptor_.non_blocking(true, ec);
  if (!ec) // or asio blocks after one until the next client comes
    acceptor_.set_option(tcp::acceptor::enable_connection_aborted(true), ec);
  if (!ec)
    acceptor_.listen(backlog, ec);
  if (ec)
    return error{errc::io_failed, "listening on " + options_.address + ":" +
                                    std::to_string(options_.port) + ": " +
                                    ec.message()};
  accept();
  sweep();
  return acceptor_.local_endpoint(ec).port();
}

void http_server::accept() {
  if (accepting_ || draining_ || !acceptor_.is_open())
    return;
  accepting_ = true;
  acceptor_.async_wait(tcp::acceptor::wait_read, [this](auto ec) {
    if (ec == asio::error::operation_aborted)
      return;
    accepting_ = false;
    // Out of descriptors, for one: the next sweep tries again.
    if (!ec && accept_waiting(accepted_a_turn))
      accept();
  });
}

bool http_server::accept_waiting(int most) {
  for (int i = 0; i < most; ++i) {
    // One that is turned away stays with this thread, and so must its socket.
    const bool full = open_connections() >= options_.connections_max;
    auto to = this;
    for (auto other : others_)
      if (!full && !draining_ && other->load() < to->load())
        to = other;
    boost::system::error_code ec;
    tcp::socket socket{to->io_};
    acceptor_.accept(socket, ec);
    if (ec == asio::error::connection_aborted)
      continue;
    if (ec)
      return ec == asio::error::would_block;
    ++counters_.connections_accepted;
    if (full) {
      turn_away(std::move(socket));
      continue;
    }
    ++to->arriving_;
    asio::dispatch(to->io_, [to, socket = std::move(socket)]() mutable {
      to->take(std::move(socket));
      --to->arriving_;
    });
  }
  return true;
}

size_t http_server::open_connections() const {
  size_t sum = connections_.size();
  for (auto other : others_)
    sum += other->load();
  return sum;
}

void http_server::take(tcp::socket socket) {
  auto added = std::make_shared<connection>(std::move(socket), *this);
  connections_.push_front(added);
  counters_.connections_open = connections_.size();
  added->start(connections_.begin());
}

void http_server::turn_away(tcp::socket socket) {
  if (open_connections() < options_.connections_max + turned_away_max) {
    auto added = std::make_shared<connection>(std::move(socket), *this);
    connections_.push_front(added);
    counters_.connections_open = connections_.size();
    added->turn_away(
      connections_.begin(),
      {errc::overloaded, "this node serves " +
                           std::to_string(options_.connections_max) +
                           " connections already"});
  }
}

void http_server::look_for_room() {
  for (auto& each : std::exchange(without_room_, {}))
    if (auto waits = each.lock())
      waits->look_for_room();
}

void http_server::sweep() {
  auto now = std::chrono::steady_clock::now();
  for (auto at = connections_.begin(); at != connections_.end();) {
    auto each = *at++; // it may take itself off the list
    each->check(now);
  }
  if (draining_ && connections_.empty())
    return;
  accept();
  timer_.expires_after(draining_ ? options_.last_call / 10
                                 : options_.sweep_every);
  timer_.async_wait([this](auto ec) {
    if (!ec)
      sweep();
  });
}

void http_server::removed(std::list<std::shared_ptr<connection>>::iterator at) {
  connections_.erase(at);
  counters_.connections_open = connections_.size();
  if (!draining_)
    return accept();
  if (connections_.empty()) {
    timer_.cancel();
    if (auto done = std::exchange(drained_, nullptr))
      asio::post(io_, std::move(done));
  }
}

void http_server::drain(std::function<void()> done) {
  draining_ = true;
  drained_at_latest_ = std::chrono::steady_clock::now() + options_.drain_max;
  // The kernel would reset these, and their clients cannot tell whether a
  // request was carried out.
  accept_waiting(backlog);
  drained_ = std::move(done);
  boost::system::error_code ec;
  acceptor_.close(ec);
  if (!connections_.empty())
    return sweep();
  timer_.cancel();
  asio::post(io_, std::exchange(drained_, nullptr));
}

// Asio looks at sockets between two rounds of what was posted, and puts what it
// finds behind the second.
void http_server::take_another_turn() {
  if (std::exchange(hook_posted_, true))
    return;
  asio::post(io_, [this] {
    hook_posted_ = false;
    request_handed_over();
  });
}

void http_server::request_handed_over() {
  if (hook_posted_ || !hook_)
    return;
  hook_posted_ = true;
  asio::post(io_, [this] {
    hook_posted_ = false;
    hook_();
  });
}

} // namespace queen::net
