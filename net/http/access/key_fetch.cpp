#include "net/http/access/key_fetch.hpp"

#include "config/version.hpp"

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ssl.hpp>
#include <boost/beast/core.hpp>
#include <boost/beast/http.hpp>
#include <boost/beast/ssl.hpp>

namespace queen::net {

namespace {

namespace asio = boost::asio;
namespace beast = boost::beast;
namespace http = beast::http;
using asio::ip::tcp;

constexpr uint64_t answer_bytes_max = 1 << 20;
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

class fetching : public std::enable_shared_from_this<fetching> {
public:
  fetching(asio::io_context& io, key_set_address from,
           std::function<void(result<std::string>)> done, int redirects = 0)
    : io_(io), redirects_(redirects), from_(std::move(from)),
      done_(std::move(done)), resolver_(io),
      tls_(asio::ssl::context::tls_client), stream_(io, tls_) {
    parser_.body_limit(answer_bytes_max);
    parser_.header_limit(response_header_bytes_max);
  }

  void start(std::chrono::steady_clock::time_point deadline) {
    deadline_ = deadline;
    beast::error_code ec;
    tls_.set_default_verify_paths(ec);
    stream_.set_verify_mode(asio::ssl::verify_peer);
    stream_.set_verify_callback(
      asio::ssl::host_name_verification{bare_host(from_.host)});
    lowest().expires_at(deadline);
    SSL_set_tlsext_host_name(stream_.native_handle(), from_.host.c_str());
    resolver_.async_resolve(
      bare_host(from_.host), from_.port,
      [self = shared_from_this()](auto failed, const auto& found) {
        if (failed)
          return self->end(failed);
        self->lowest().async_connect(
          found, [self](auto failed, const auto&) { self->connected(failed); });
      });
  }

private:
  beast::tcp_stream& lowest() { return beast::get_lowest_layer(stream_); }

  void connected(beast::error_code failed) {
    if (failed)
      return end(failed);
    if (!from_.tls)
      return ask(lowest());
    stream_.async_handshake(asio::ssl::stream_base::client,
                            [self = shared_from_this()](auto failed) {
                              if (failed)
                                return self->end(failed);
                              self->ask(self->stream_);
                            });
  }

  template <class Stream>
  void ask(Stream& over) {
    request_ = {http::verb::get, from_.path, 11};
    request_.set(http::field::host, authority_of(from_));
    request_.set(http::field::user_agent, "queen/" + std::string{version});
    request_.set(http::field::accept,
                 "application/jwk-set+json, application/json");
    http::async_write(over, request_,
                      [self = shared_from_this(), &over](auto failed, size_t) {
                        if (failed)
                          return self->end(failed);
                        self->read(over);
                      });
  }

  template <class Stream>
  void read(Stream& over) {
    http::async_read(
      over, buffer_, parser_,
      [self = shared_from_this()](auto failed, size_t) { self->end(failed); });
  }

  void end(beast::error_code failed) {
    if (failed)
      return done_(error{errc::io_failed, failed.message()});
    auto answer = parser_.release();
    const auto location = answer[http::field::location];
    if (answer.result_int() / 100 == 3 && !location.empty())
      return follow({location.data(), location.size()});
    if (answer.result() != http::status::ok)
      return done_(error{errc::io_failed,
                         "status " + std::to_string(answer.result_int())});
    done_(std::move(answer.body()));
  }

  void follow(std::string_view location) {
    auto target = redirect_target(from_, location);
    if (!target || redirects_ == redirects_max)
      return done_(
        error{errc::io_failed,
              "too many redirects, or one that is malformed or leaves https"});
    std::make_shared<fetching>(io_, std::move(*target), std::move(done_),
                               redirects_ + 1)
      ->start(deadline_);
  }

  asio::io_context& io_;
  const int redirects_;
  std::chrono::steady_clock::time_point deadline_;
  const key_set_address from_;
  std::function<void(result<std::string>)> done_;
  tcp::resolver resolver_;
  asio::ssl::context tls_;
  beast::ssl_stream<beast::tcp_stream> stream_;
  http::request<http::empty_body> request_;
  http::response_parser<http::string_body> parser_;
  beast::flat_buffer buffer_;
};

} // namespace

std::optional<key_set_address> read_address(std::string_view url) {
  key_set_address out;
  for (auto [scheme, tls] : {std::pair{"https://", true}, {"http://", false}}) {
    if (!url.starts_with(scheme))
      continue;
    url.remove_prefix(std::string_view{scheme}.size());
    auto slash = url.find('/');
    auto host = url.substr(0, slash);
    out.path = slash == url.npos ? "/" : std::string{url.substr(slash)};
    auto colon = host.find(':', host.starts_with('[') ? host.find(']') : 0);
    out.host = host.substr(0, colon);
    out.port = colon == host.npos ? tls ? "443" : "80"
                                  : std::string{host.substr(colon + 1)};
    out.tls = tls;
    bool good = !out.host.empty() && !out.port.empty() &&
                host.find('@') == host.npos &&
                out.path.find_first_of(" \r\n") == out.path.npos;
    return good ? std::optional{std::move(out)} : std::nullopt;
  }
  return std::nullopt;
}

std::optional<key_set_address> redirect_target(const key_set_address& from,
                                               std::string_view location) {
  const std::string scheme = from.tls ? "https:" : "http:";
  const auto site = scheme + "//" + authority_of(from);
  std::string url{location};
  if (location.starts_with("//"))
    url.insert(0, scheme);
  else if (location.starts_with('/'))
    url.insert(0, site);
  else if (location.find("://") == location.npos)
    url.insert(0, site + from.path.substr(
                           0, from.path.rfind('/', from.path.find('?')) + 1));
  auto target = read_address(url);
  return target && from.tls && !target->tls ? std::nullopt : target;
}

void fetch(asio::io_context& io, const key_set_address& from,
           std::chrono::milliseconds patience,
           std::function<void(result<std::string>)> done) {
  std::make_shared<fetching>(io, from, std::move(done))
    ->start(std::chrono::steady_clock::now() + patience);
}

} // namespace queen::net
