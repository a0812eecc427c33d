#include "net/client/connection.hpp"

#include <boost/asio/connect.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ssl/context.hpp>
#include <boost/asio/ssl/host_name_verification.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http.hpp>

#include <fmt/format.h>

#include <optional>

namespace queen::client {

namespace asio = boost::asio;
namespace http = boost::beast::http;
using asio::ip::tcp;
using boost::system::error_code;

/// Larger than any answer that a broker gives.
constexpr uint64_t answer_bytes_max = 1U << 30U;
constexpr uint32_t head_bytes_max = 1U << 16U;

/// Whether the user has ended one call.
class connection::interruption {
public:
  interruption(const std::atomic<bool>* stop, milliseconds grace)
    : stop_(stop), grace_(grace) {}

  bool due() {
    if (!stop_ || !*stop_)
      return false;
    auto now = clock::now();
    ends_ = std::min(ends_, now + grace_);
    return now >= ends_;
  }

private:
  const std::atomic<bool>* stop_;
  milliseconds grace_;
  clock::time_point ends_ = clock::time_point::max();
};

struct connection::sockets {
  asio::io_context io{1};
  asio::ssl::context context{asio::ssl::context::tls_client};
  tcp::resolver names{io};
  std::optional<asio::ssl::stream<tcp::socket>> stream;
  boost::beast::flat_buffer read;
  bool tls = false;

  tcp::socket& socket() { return stream->next_layer(); }

  void close() {
    names.cancel();
    error_code none;
    if (stream)
      socket().close(none);
  }

  /// Starts something and waits for its end, which the deadline or the user may
  /// bring about by closing the socket.
  template <class Start>
  error_code wait(clock::time_point deadline, interruption& user, Start start) {
    if (user.due())
      return asio::error::interrupted;
    std::optional<error_code> ended;
    bool late = false;
    start([&](error_code ec, const auto&...) { ended = ec; });
    io.restart();
    while (!ended) {
      auto left = std::chrono::duration_cast<milliseconds>(
        std::max(deadline - clock::now(), clock::duration{0}));
      io.run_one_for(std::min(left, milliseconds{100}) + milliseconds{1});
      if (ended || late || (!user.due() && clock::now() < deadline))
        continue;
      late = true;
      close();
    }
    return late && *ended ? error_code{asio::error::timed_out} : *ended;
  }

  /// A server that closed an idle connection left its goodbye in the socket.
  bool usable() {
    if (!stream || !socket().is_open())
      return false;
    char byte = 0;
    auto got = ::recv(socket().native_handle(), &byte, 1,
                      MSG_PEEK | MSG_DONTWAIT); // NOLINT
    return got < 0 && (errno == EAGAIN || errno == EWOULDBLOCK);
  }
};

std::string response::header(const std::string& name) const {
  auto it = headers.find(name);
  return it == headers.end() ? "" : it->second;
}

connection::connection(server to, connection_options options)
  : to_(std::move(to)), options_(options) {}
connection::~connection() = default;
connection::connection(connection&&) noexcept = default;
connection& connection::operator=(connection&&) noexcept = default;

static response no_answer(attempt::end how, const server& to,
                          const std::string& why) {
  response out;
  out.how = how;
  out.why = fmt::format("{}: {}", to.text(), why);
  return out;
}

response connection::open(interruption& user,
                          clock::time_point request_deadline) {
  sockets_ = std::make_unique<sockets>();
  auto& s = *sockets_;
  s.tls = to_.tls;
  auto refused = [&](const error_code& ec) {
    return no_answer(attempt::end::not_sent, to_,
                     user.due() ? "interrupted" : ec.message());
  };
  auto deadline =
    std::min(request_deadline, clock::now() + options_.connect_patience);
  tcp::resolver::results_type found;
  if (auto ec = s.wait(deadline, user, [&](auto done) {
        s.names.async_resolve(to_.host, to_.port,
                              [&found, done](auto ec, auto all) {
                                found = all;
                                done(ec);
                              });
      }))
    return refused(ec);
  error_code none;
  if (to_.tls) {
    s.context.set_default_verify_paths(none); // and SSL_CERT_FILE
    s.context.set_verify_mode(options_.insecure ? asio::ssl::verify_none
                                                : asio::ssl::verify_peer);
  }
  s.stream.emplace(s.io, s.context);
  if (auto ec = s.wait(deadline, user, [&](auto done) {
        asio::async_connect(s.socket(), found, done);
      }))
    return refused(ec);
  s.socket().set_option(tcp::no_delay(true), none); // a deadline may close it
  if (to_.tls) {
    SSL_set_tlsext_host_name(s.stream->native_handle(), to_.host.c_str());
    if (!options_.insecure)
      s.stream->set_verify_callback(
        asio::ssl::host_name_verification(to_.host));
    if (auto ec = s.wait(deadline, user, [&](auto done) {
          s.stream->async_handshake(asio::ssl::stream_base::client, done);
        }))
      return refused(ec);
  }
  response out;
  out.how = attempt::end::answered;
  return out;
}

static http::request<http::string_body> wire_form(const server& to,
                                                  const request& what) {
  http::request<http::string_body> out;
  out.version(11);
  out.method_string(what.method);
  out.target(to.prefix + what.target);
  auto usual = to.tls ? "443" : "80";
  auto host = to.host.find(':') == to.host.npos ? to.host : "[" + to.host + "]";
  out.set(http::field::host, to.port == usual ? host : host + ":" + to.port);
  out.set(http::field::user_agent, "queen-client/" QUEEN_CLIENT_VERSION);
  if (!what.body.empty())
    out.set(http::field::content_type, "application/json");
  for (auto& [name, value] : what.headers)
    out.set(name, value);
  out.body() = what.body;
  out.prepare_payload();
  return out;
}

response connection::send(const request& what) {
  interruption user{what.stop ? what.stop : options_.stop, what.grace};
  auto deadline = clock::now() + what.patience;
  if (user.due())
    return no_answer(attempt::end::not_sent, to_, "interrupted");
  if (!sockets_ || !sockets_->usable())
    if (auto opened = open(user, deadline);
        opened.how != attempt::end::answered) {
      sockets_.reset();
      return opened;
    }
  auto& s = *sockets_;
  auto out = wire_form(to_, what);
  std::optional<http::response_parser<http::string_body>> parser;
  auto ec = s.wait(deadline, user, [&](auto done) {
    s.tls ? http::async_write(*s.stream, out, done)
          : http::async_write(s.socket(), out, done);
  });
  // Who refuses a large body answers before it has read it, and closes.
  auto written = ec;
  do {
    auto& in = parser.emplace();
    in.body_limit(what.response_bytes_max.value_or(answer_bytes_max));
    in.header_limit(head_bytes_max);
    in.skip(what.method == "HEAD");
    // The head by itself, so that its Content-Length is checked against the
    // limit before any of the body is parsed.
    if (ec != asio::error::timed_out)
      ec = s.wait(deadline, user, [&](auto done) {
        s.tls ? http::async_read_header(*s.stream, s.read, in, done)
              : http::async_read_header(s.socket(), s.read, in, done);
      });
    if (!ec && !in.is_done())
      ec = s.wait(deadline, user, [&](auto done) {
        s.tls ? http::async_read(*s.stream, s.read, in, done)
              : http::async_read(s.socket(), s.read, in, done);
      });
  } while (!ec && parser->get().result_int() / 100 == 1); // interim responses
  auto& in = *parser;
  bool too_large = what.response_bytes_max && ec == http::error::body_limit;
  if (ec && !too_large) {
    auto why = user.due()                         ? "interrupted"
               : ec == asio::error::timed_out     ? "no answer in time"
               : ec == http::error::end_of_stream ? "closed without an answer"
                                                  : ec.message();
    sockets_.reset();
    return no_answer(attempt::end::lost, to_, why);
  }
  response got;
  got.how = attempt::end::answered;
  got.status = static_cast<int>(in.get().result_int());
  for (auto& field : in.get()) {
    std::string name{field.name_string()};
    for (auto& c : name)
      c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    got.headers[name] = field.value();
  }
  got.body = std::move(in.get().body());
  got.too_large = too_large;
  if (written || too_large || !in.get().keep_alive())
    sockets_.reset();
  return got;
}

} // namespace queen::client
