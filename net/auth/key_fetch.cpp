#include "net/auth/key_fetch.hpp"

#include "config/version.hpp"

#include <boost/asio/connect.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ssl.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <boost/url/parse.hpp>
#include <boost/url/url.hpp>
#include <fmt/format.h>

namespace queen::net {

namespace {

namespace asio = boost::asio;
namespace beast = boost::beast;
namespace http = beast::http;
using asio::ip::tcp;

constexpr uint64_t response_bytes_max = 1 << 20;
constexpr uint32_t response_header_bytes_max = 64 << 10;
constexpr int redirects_max = 5;

/// Without the brackets of an IPv6 address.
std::string bare_host(const std::string& host) {
  return host.starts_with('[') ? host.substr(1, host.size() - 2) : host;
}

std::string authority_of(const key_set_address& address) {
  return address.port == (address.tls ? "443" : "80")
           ? address.host
           : address.host + ":" + address.port;
}

/// Percent-encodes the characters that are common in configured URLs although
/// RFC 3986 forbids them, such as `|` or non-ASCII letters.
std::string escape_leniently(std::string_view url) {
  // Brackets are valid only around an IPv6 host.
  const auto authority = url.find("//");
  const auto path =
    authority == url.npos ? 0 : url.find_first_of("/?", authority + 2);
  std::string out;
  for (size_t i = 0; i < url.size(); ++i) {
    const auto byte = static_cast<unsigned char>(url[i]);
    const std::string_view forbidden = i < path ? "" : "\"<>[\\]^`{|}";
    if (byte >= 0x80 || forbidden.contains(url[i]))
      out += fmt::format("%{:02X}", byte);
    else
      out += url[i];
  }
  return out;
}

std::optional<key_set_address> address_of(const boost::urls::url_view& url) {
  using boost::urls::scheme;
  key_set_address out;
  out.tls = url.scheme_id() == scheme::https;
  if ((!out.tls && url.scheme_id() != scheme::http) || url.has_userinfo())
    return std::nullopt;
  out.host = std::string{url.encoded_host()};
  out.port = url.has_port() ? std::string{url.port()} : out.tls ? "443" : "80";
  out.path = std::string{url.encoded_target()};
  if (!out.path.starts_with('/'))
    out.path.insert(0, "/");
  if (out.host.empty() || out.port.empty())
    return std::nullopt;
  return out;
}

/// Feeds Beast's parser itself: Beast's asynchronous reads and writes, for two
/// stream types, would take most of a minute to compile.
class key_set_request : public std::enable_shared_from_this<key_set_request> {
public:
  key_set_request(asio::io_context& io, key_set_address address,
                  std::function<void(result<std::string>)> done,
                  int redirects = 0)
    : io_(io), redirects_(redirects), address_(std::move(address)),
      done_(std::move(done)), resolver_(io),
      tls_(asio::ssl::context::tls_client), stream_(io, tls_), timer_(io) {
    begin_response();
  }

  void start(std::chrono::steady_clock::time_point deadline) {
    deadline_ = deadline;
    beast::error_code ec;
    tls_.set_default_verify_paths(ec);
    stream_.set_verify_mode(asio::ssl::verify_peer);
    stream_.set_verify_callback(
      asio::ssl::host_name_verification{bare_host(address_.host)});
    timer_.expires_at(deadline);
    timer_.async_wait([self = shared_from_this()](auto cancelled) {
      if (!cancelled)
        self->finish(beast::error::timeout);
    });
    SSL_set_tlsext_host_name(stream_.native_handle(), address_.host.c_str());
    resolver_.async_resolve(
      bare_host(address_.host), address_.port,
      [self = shared_from_this()](auto failure, const auto& endpoints) {
        if (failure || self->finished_)
          return self->finish(failure);
        asio::async_connect(
          self->stream_.next_layer(), endpoints,
          [self](auto failure, const auto&) { self->connected(failure); });
      });
  }

private:
  void begin_response() {
    parser_.emplace();
    parser_->eager(true);
    parser_->body_limit(response_bytes_max);
    parser_->header_limit(response_header_bytes_max);
  }

  void connected(beast::error_code failure) {
    if (failure || !address_.tls)
      return send_request(failure);
    stream_.async_handshake(asio::ssl::stream_base::client,
                            [self = shared_from_this()](auto failure) {
                              self->send_request(failure);
                            });
  }

  void send_request(beast::error_code failure) {
    if (failure)
      return finish(failure);
    request_ =
      fmt::format("GET {} HTTP/1.1\r\nHost: {}\r\nUser-Agent: queen/{}\r\n"
                  "Accept: application/jwk-set+json, application/json\r\n\r\n",
                  address_.path, authority_of(address_), version);
    auto on_sent = [self = shared_from_this()](auto failure, size_t) {
      self->received(failure, 0);
    };
    if (address_.tls)
      asio::async_write(stream_, asio::buffer(request_), on_sent);
    else
      asio::async_write(stream_.next_layer(), asio::buffer(request_), on_sent);
  }

  void received(beast::error_code failure, size_t bytes) {
    unparsed_.append(chunk_.data(), bytes);
    if (failure == asio::error::eof && parser_->got_some())
      parser_->put_eof(failure);
    while (!failure && !parser_->is_done() && !unparsed_.empty()) {
      unparsed_.erase(0, parser_->put(asio::buffer(unparsed_), failure));
      if (parser_->is_done() && parser_->get().result_int() / 100 == 1)
        begin_response(); // that was an interim response
    }
    if (failure == http::error::need_more)
      failure = {};
    if (unparsed_.size() > response_bytes_max)
      failure = http::error::buffer_overflow;
    if (failure || parser_->is_done())
      return finish(failure);
    auto on_read = [self = shared_from_this()](auto failure, size_t bytes) {
      self->received(failure, bytes);
    };
    if (address_.tls)
      stream_.async_read_some(asio::buffer(chunk_), on_read);
    else
      stream_.next_layer().async_read_some(asio::buffer(chunk_), on_read);
  }

  void finish(beast::error_code failure) {
    if (std::exchange(finished_, true))
      return;
    timer_.cancel();
    beast::error_code ignored;
    stream_.next_layer().close(ignored);
    if (failure)
      return done_(error{errc::io_failed, failure.message()});
    auto response = parser_->release();
    const auto location = response[http::field::location];
    if (response.result_int() / 100 == 3 && !location.empty())
      return follow({location.data(), location.size()});
    if (response.result() != http::status::ok)
      return done_(error{errc::io_failed,
                         "status " + std::to_string(response.result_int())});
    done_(std::move(response.body()));
  }

  void follow(std::string_view location) {
    auto target = redirect_target(address_, location);
    if (!target || redirects_ == redirects_max)
      return done_(error{
        errc::io_failed,
        "too many redirects, a malformed redirect, or one from https to http"});
    std::make_shared<key_set_request>(io_, std::move(*target), std::move(done_),
                                      redirects_ + 1)
      ->start(deadline_);
  }

  asio::io_context& io_;
  const int redirects_;
  std::chrono::steady_clock::time_point deadline_;
  const key_set_address address_;
  std::function<void(result<std::string>)> done_;
  tcp::resolver resolver_;
  asio::ssl::context tls_;
  asio::ssl::stream<tcp::socket> stream_;
  asio::steady_timer timer_;
  std::string request_, unparsed_;
  std::array<char, 16 << 10> chunk_{};
  std::optional<http::response_parser<http::string_body>> parser_;
  bool finished_ = false;
};

} // namespace

std::optional<key_set_address> parse_key_set_url(std::string_view url) {
  const auto escaped = escape_leniently(url);
  const auto parsed = boost::urls::parse_uri(escaped);
  return parsed ? address_of(*parsed) : std::nullopt;
}

std::optional<key_set_address> redirect_target(const key_set_address& from,
                                               std::string_view location) {
  const auto base_text =
    (from.tls ? "https://" : "http://") + authority_of(from) + from.path;
  const auto escaped = escape_leniently(location);
  const auto base = boost::urls::parse_uri(base_text);
  const auto reference = boost::urls::parse_uri_reference(escaped);
  boost::urls::url resolved;
  if (!base || !reference || !boost::urls::resolve(*base, *reference, resolved))
    return std::nullopt;
  auto target = address_of(resolved);
  return target && from.tls && !target->tls ? std::nullopt : target;
}

void fetch_key_set(asio::io_context& io, const key_set_address& address,
                   std::chrono::milliseconds timeout,
                   std::function<void(result<std::string>)> done) {
  std::make_shared<key_set_request>(io, address, std::move(done))
    ->start(std::chrono::steady_clock::now() + timeout);
}

} // namespace queen::net
