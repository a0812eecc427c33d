#include "net/sdk/cpp/connection.hpp"

#include <boost/asio/connect.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ssl/context.hpp>
#include <boost/asio/ssl/host_name_verification.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>

#include <netinet/tcp.h>

namespace queen::client {

namespace asio = boost::asio;
namespace http = boost::beast::http;
using asio::ip::tcp;
using boost::system::error_code;

/// Larger than any response of a broker.
constexpr uint64_t response_bytes_default = 1U << 30U;
constexpr uint32_t header_bytes_max = 1U << 16U;

/// Tracks the stop flag and the grace period of one request.
class connection::interruption {
public:
  interruption(const std::atomic<bool>* stop, const request& req)
    : stop_(stop), grace_(req.grace), is_superseded_(req.is_superseded) {}

  bool due() {
    // The push that revealed a new leader may be about to complete the pop.
    constexpr milliseconds superseded_grace{250};
    auto now = clock::now();
    if (is_superseded_ && is_superseded_())
      deadline_ = std::min(deadline_, now + superseded_grace);
    if (stop_ && *stop_)
      deadline_ = std::min(deadline_, now + grace_);
    return now >= deadline_;
  }

private:
  const std::atomic<bool>* stop_;
  milliseconds grace_;
  const std::function<bool()>& is_superseded_;
  clock::time_point deadline_ = clock::time_point::max();
};

struct connection::sockets {
  asio::io_context io{1};
  asio::ssl::context context{asio::ssl::context::tls_client};
  tcp::resolver resolver{io};
  std::optional<asio::ssl::stream<tcp::socket>> stream;
  boost::beast::flat_buffer read_buffer;
  bool tls = false;

  tcp::socket& socket() { return stream->next_layer(); }

  /// Resets the connection. A server cannot tell an orderly close from a client
  /// that only has no more to send, and would still lease messages to its pop.
  void close() {
    resolver.cancel();
    if (!stream)
      return;
    error_code ignored;
    socket().set_option(tcp::socket::linger{true, 0}, ignored);
    socket().close(ignored);
  }

  /// Starts an asynchronous operation and waits for it. The deadline or an
  /// interruption cancels it by closing the socket.
  template <class Start>
  error_code wait(clock::time_point deadline, interruption& interrupt,
                  Start start) {
    if (interrupt.due()) {
      close();
      return asio::error::interrupted;
    }
    std::optional<error_code> outcome;
    bool cancelled = false;
    start([&](error_code ec, const auto&...) { outcome = ec; });
    io.restart();
    while (!outcome) {
      auto left = std::chrono::duration_cast<milliseconds>(
        std::max(deadline - clock::now(), clock::duration{0}));
      io.run_one_for(std::min(left, milliseconds{100}) + milliseconds{1});
      if (outcome || cancelled || (!interrupt.due() && clock::now() < deadline))
        continue;
      cancelled = true;
      close();
    }
    return cancelled && *outcome ? error_code{asio::error::timed_out}
                                 : *outcome;
  }

  /// An idle connection is unusable if the server has closed it or sent data.
  bool usable() {
    if (!stream || !socket().is_open())
      return false;
    char byte = 0;
    auto peeked = ::recv(socket().native_handle(), &byte, 1,
                         MSG_PEEK | MSG_DONTWAIT); // NOLINT
    return peeked < 0 && (errno == EAGAIN || errno == EWOULDBLOCK);
  }
};

std::string response::header(const std::string& name) const {
  auto entry = headers.find(name);
  return entry == headers.end() ? "" : entry->second;
}

connection::connection(server address, connection_options options)
  : to_(std::move(address)), options_(options) {}
connection::~connection() = default;
connection::connection(connection&&) noexcept = default;
connection& connection::operator=(connection&&) noexcept = default;

static response failed_response(attempt::end stage, const server& address,
                                const std::string& reason) {
  response out;
  out.how = stage;
  out.why = fmt::format("{}: {}", address.text(), reason);
  return out;
}

static response interrupted_response(attempt::end stage,
                                     const server& address) {
  auto out = failed_response(stage, address, "interrupted");
  out.was_interrupted = true;
  return out;
}

/// In TLS 1.3 the server's verdict on the handshake arrives after the client
/// has finished its part, and the server has then read no request.
static bool is_handshake_alert(const error_code& ec) {
  constexpr std::array alerts{SSL_AD_HANDSHAKE_FAILURE,
                              SSL_AD_BAD_CERTIFICATE,
                              SSL_AD_UNSUPPORTED_CERTIFICATE,
                              SSL_AD_CERTIFICATE_REVOKED,
                              SSL_AD_CERTIFICATE_EXPIRED,
                              SSL_AD_CERTIFICATE_UNKNOWN,
                              SSL_AD_UNKNOWN_CA,
                              SSL_AD_ACCESS_DENIED,
                              SSL_AD_CERTIFICATE_REQUIRED};
  auto alert = ERR_GET_REASON(static_cast<unsigned long>(ec.value())) -
               SSL_AD_REASON_OFFSET;
  return ec.category() == asio::error::get_ssl_category() &&
         std::ranges::contains(alerts, alert);
}

static void enable_keepalive(int descriptor) {
  constexpr int enabled = 1, interval_s = 10, silence_ms = 45000;
  const auto set = [&](int level, int option, const int& value) {
    ::setsockopt(descriptor, level, option, &value, sizeof value);
  };
  set(SOL_SOCKET, SO_KEEPALIVE, enabled);
  set(IPPROTO_TCP, TCP_KEEPIDLE, interval_s);
  set(IPPROTO_TCP, TCP_KEEPINTVL, interval_s);
  set(IPPROTO_TCP, TCP_USER_TIMEOUT, silence_ms); // also for unacked data
}

response connection::open(interruption& interrupt,
                          clock::time_point request_deadline) {
  sockets_ = std::make_unique<sockets>();
  auto& state = *sockets_;
  state.tls = to_.tls;
  auto connect_error = [&](const error_code& ec) {
    return interrupt.due()
             ? interrupted_response(attempt::end::not_sent, to_)
             : failed_response(attempt::end::not_sent, to_, ec.message());
  };
  auto deadline =
    std::min(request_deadline, clock::now() + options_.connect_patience);
  tcp::resolver::results_type endpoints;
  if (auto ec = state.wait(deadline, interrupt, [&](auto done) {
        state.resolver.async_resolve(
          to_.host, to_.port, [&endpoints, done](auto ec, auto resolved) {
            endpoints = resolved;
            done(ec);
          });
      }))
    return connect_error(ec);
  error_code ignored;
  if (to_.tls) {
    error_code unreadable;
    if (options_.ca_file.empty())
      state.context.set_default_verify_paths(ignored); // and SSL_CERT_FILE
    else
      state.context.load_verify_file(options_.ca_file, unreadable);
    if (unreadable)
      return connect_error(unreadable);
    state.context.set_verify_mode(options_.insecure ? asio::ssl::verify_none
                                                    : asio::ssl::verify_peer);
  }
  state.stream.emplace(state.io, state.context);
  if (auto ec = state.wait(deadline, interrupt, [&](auto done) {
        asio::async_connect(state.socket(), endpoints, done);
      }))
    return connect_error(ec);
  state.socket().set_option(tcp::no_delay(true),
                            ignored); // a deadline may close it
  if (options_.probes_server)
    enable_keepalive(state.socket().native_handle());
  if (to_.tls) {
    SSL_set_tlsext_host_name(state.stream->native_handle(), to_.host.c_str());
    if (!options_.insecure)
      state.stream->set_verify_callback(
        asio::ssl::host_name_verification(to_.host));
    if (auto ec = state.wait(deadline, interrupt, [&](auto done) {
          state.stream->async_handshake(asio::ssl::stream_base::client, done);
        }))
      return connect_error(ec);
  }
  response out;
  out.how = attempt::end::answered;
  return out;
}

static http::request<http::string_body> to_beast_request(const server& address,
                                                         const request& req) {
  http::request<http::string_body> out;
  out.version(11);
  out.method_string(req.method);
  out.target(address.prefix + req.target);
  auto default_port = address.tls ? "443" : "80";
  auto host =
    !address.host.contains(':') ? address.host : "[" + address.host + "]";
  out.set(http::field::host,
          address.port == default_port ? host : host + ":" + address.port);
  out.set(http::field::user_agent, "queen-client/" QUEEN_CLIENT_VERSION);
  if (!req.body.empty())
    out.set(http::field::content_type, "application/json");
  for (auto& [name, value] : req.headers)
    out.set(name, value);
  out.body() = req.body;
  out.prepare_payload();
  return out;
}

response connection::send(const request& req) {
  interruption interrupt{req.stop ? req.stop : options_.stop, req};
  auto deadline = clock::now() + req.patience;
  if (interrupt.due())
    return interrupted_response(attempt::end::not_sent, to_);
  const bool is_new = !sockets_ || !sockets_->usable();
  if (is_new)
    if (auto opened = open(interrupt, deadline);
        opened.how != attempt::end::answered) {
      sockets_.reset();
      return opened;
    }
  auto& state = *sockets_;
  auto message = to_beast_request(to_, req);
  std::optional<http::response_parser<http::string_body>> parser;
  auto ec = state.wait(deadline, interrupt, [&](auto done) {
    state.tls ? http::async_write(*state.stream, message, done)
              : http::async_write(state.socket(), message, done);
  });
  // A server that rejects a large body responds and closes without reading it,
  // so read the response even after a write error.
  auto write_error = ec;
  do {
    auto& incoming = parser.emplace();
    incoming.body_limit(
      req.response_bytes_max.value_or(response_bytes_default));
    incoming.header_limit(header_bytes_max);
    incoming.skip(req.method == "HEAD");
    // Read the header first, so that Content-Length is checked against the
    // limit before any of the body is parsed.
    if (ec != asio::error::timed_out)
      ec = state.wait(deadline, interrupt, [&](auto done) {
        state.tls ? http::async_read_header(*state.stream, state.read_buffer,
                                            incoming, done)
                  : http::async_read_header(state.socket(), state.read_buffer,
                                            incoming, done);
      });
    if (!ec && !incoming.is_done())
      ec = state.wait(deadline, interrupt, [&](auto done) {
        state.tls
          ? http::async_read(*state.stream, state.read_buffer, incoming, done)
          : http::async_read(state.socket(), state.read_buffer, incoming, done);
      });
  } while (!ec && parser->get().result_int() / 100 == 1); // interim responses
  auto& incoming = *parser;
  bool too_large = req.response_bytes_max && ec == http::error::body_limit;
  if (ec && !too_large) {
    sockets_.reset();
    if (interrupt.due())
      return interrupted_response(attempt::end::lost, to_);
    auto reason = ec == asio::error::timed_out ? "request timed out"
                  : ec == http::error::end_of_stream
                    ? "connection closed without a response"
                    : ec.message();
    auto failure =
      failed_response(is_new && is_handshake_alert(ec) ? attempt::end::not_sent
                                                       : attempt::end::lost,
                      to_, reason);
    failure.timed_out = ec == asio::error::timed_out;
    return failure;
  }
  response reply;
  reply.how = attempt::end::answered;
  reply.status = static_cast<int>(incoming.get().result_int());
  for (auto& field : incoming.get()) {
    std::string name{field.name_string()};
    for (auto& c : name)
      c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    reply.headers[name] = field.value();
  }
  reply.body = std::move(incoming.get().body());
  reply.too_large = too_large;
  if (write_error || too_large || !incoming.get().keep_alive())
    sockets_.reset();
  return reply;
}

} // namespace queen::client
