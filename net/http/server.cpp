#include "net/http/server.hpp"

#include "net/http/connection.hpp"

#include <boost/asio/dispatch.hpp>
#include <boost/asio/post.hpp>

namespace queen::net {

namespace {

using tcp = asio::ip::tcp;

constexpr size_t scratch_bytes = 65536;
constexpr int backlog = 4096;
// At most this many excess connections get a 429 response; further ones are
// just closed.
constexpr size_t rejected_connections_max = 64;
constexpr int accepts_per_iteration = 16;

} // namespace

void outbox::put(std::shared_ptr<connection> target, uint64_t slot,
                 http_response response) {
  bool first = false;
  {
    std::lock_guard lock{mutex_};
    first = items_.empty();
    items_.push_back({std::move(target), slot, std::move(response)});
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
  for (auto& queued : items)
    queued.target->put(queued.slot, std::move(queued.response));
  // After all are in place, so that pipelined answers leave together.
  for (auto& queued : items)
    queued.target->flush();
}

void responder::send(http_response response) const {
  connection_->response_outbox().put(connection_, slot_, std::move(response));
}

void responder::send_on_io_thread(http_response response) const {
  if (connection_->pipelines())
    return send(std::move(response));
  connection_->put(slot_, std::move(response));
  connection_->flush();
}

void responder::on_closed(std::function<void()> on_disconnect) const {
  connection_->on_closed(slot_, std::move(on_disconnect));
}

void responder::on_probes_exhausted(std::function<void()> on_exhausted) const {
  connection_->on_probes_exhausted(slot_, std::move(on_exhausted));
}

void responder::allow(std::string origin) const {
  connection_->allow(slot_, std::move(origin));
}

void responder::count_as(uint16_t route) const {
  connection_->count_as(slot_, route);
}

void responder::pause_reading(bool paused) const {
  connection_->pause_reading(paused);
}

http_server::http_server(asio::io_context& io, server_options options,
                         handler handle)
  : io_(io), options_(std::move(options)), handle_(std::move(handle)),
    acceptor_(io), timer_(io), outbox_(std::make_shared<outbox>(io)),
    scratch_(scratch_bytes) {
  if (options_.budget)
    options_.budget->on_release(
      this, [this] { asio::post(io_, [this] { retry_reservations(); }); });
}

http_server::~http_server() {
  if (options_.budget)
    options_.budget->on_release(this, {});
}

result<uint16_t> http_server::listen() {
  boost::system::error_code ec;
  auto address = asio::ip::make_address(options_.address, ec);
  tcp::endpoint endpoint{address, options_.port};
  if (!ec)
    acceptor_.open(endpoint.protocol(), ec);
  if (!ec)
    acceptor_.set_option(tcp::acceptor::reuse_address(true), ec);
  if (!ec)
    acceptor_.bind(endpoint, ec);
  if (!ec)
    acceptor_.non_blocking(true, ec);
  if (!ec) // or accept() blocks after an aborted connection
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
    // If accepting fails, for example for lack of descriptors, the next sweep
    // retries.
    if (!ec && accept_waiting(accepts_per_iteration))
      accept();
  });
}

bool http_server::accept_waiting(int max_count) {
  for (int i = 0; i < max_count; ++i) {
    // A rejected connection stays on this thread, and so must its socket.
    const bool full = open_connections() >= options_.connections_max;
    auto target = this;
    for (auto other : others_)
      if (!full && !draining_ && other->load() < target->load())
        target = other;
    boost::system::error_code ec;
    tcp::socket socket{target->io_};
    acceptor_.accept(socket, ec);
    if (ec == asio::error::connection_aborted)
      continue;
    if (ec)
      return ec == asio::error::would_block;
    ++counters_.connections_accepted;
    if (full) {
      reject_connection(std::move(socket));
      continue;
    }
    ++target->arriving_;
    asio::dispatch(target->io_, [target, socket = std::move(socket)]() mutable {
      target->adopt(std::move(socket));
      --target->arriving_;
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

void http_server::adopt(tcp::socket socket) {
  auto added = std::make_shared<connection>(std::move(socket), *this);
  connections_.push_front(added);
  counters_.connections_open = connections_.size();
  added->start(connections_.begin());
}

void http_server::reject_connection(tcp::socket socket) {
  if (open_connections() <
      options_.connections_max + rejected_connections_max) {
    auto added = std::make_shared<connection>(std::move(socket), *this);
    connections_.push_front(added);
    counters_.connections_open = connections_.size();
    added->reject_connection(
      connections_.begin(),
      {errc::overloaded, "this node serves " +
                           std::to_string(options_.connections_max) +
                           " connections already"});
  }
}

void http_server::retry_reservations() {
  for (auto& weak : std::exchange(awaiting_memory_, {}))
    if (auto waiting = weak.lock())
      waiting->retry_reservation();
}

void http_server::sweep() {
  auto now = std::chrono::steady_clock::now();
  for (auto position = connections_.begin(); position != connections_.end();) {
    auto current = *position++; // it may take itself off the list
    current->check(now);
  }
  if (draining_ && connections_.empty())
    return;
  accept();
  timer_.expires_after(draining_ ? options_.drain_grace / 10
                                 : options_.sweep_interval);
  timer_.async_wait([this](auto ec) {
    if (!ec)
      sweep();
  });
}

void http_server::removed(
  std::list<std::shared_ptr<connection>>::iterator position) {
  connections_.erase(position);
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
  drain_deadline_ = std::chrono::steady_clock::now() + options_.drain_max;
  // The kernel would reset these, and their clients could not tell whether a
  // request was executed.
  accept_waiting(backlog);
  drained_ = std::move(done);
  boost::system::error_code ec;
  acceptor_.close(ec);
  if (!connections_.empty())
    return sweep();
  timer_.cancel();
  asio::post(io_, std::exchange(drained_, nullptr));
}

// Asio polls sockets between two rounds of posted handlers and queues the
// results behind the second round, so this posts twice.
void http_server::repeat_iteration_hook() {
  if (std::exchange(hook_posted_, true))
    return;
  asio::post(io_, [this] {
    hook_posted_ = false;
    post_iteration_hook();
  });
}

void http_server::post_iteration_hook() {
  if (hook_posted_ || !hook_)
    return;
  hook_posted_ = true;
  asio::post(io_, [this] {
    hook_posted_ = false;
    hook_();
  });
}

} // namespace queen::net
