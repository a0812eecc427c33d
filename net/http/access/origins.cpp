#include "net/http/access/origins.hpp"

#include <boost/asio/ip/address.hpp>
#include <boost/beast/core/string.hpp>

#include <algorithm>

namespace queen::net {

namespace {

bool equal(std::string_view a, std::string_view b) {
  return beast::iequals({a.data(), a.size()}, {b.data(), b.size()});
}

/// `https://a.example:3000` is of the host `a.example:3000`.
std::string_view host_of(std::string_view origin) {
  auto scheme = origin.find("://");
  return scheme == origin.npos ? std::string_view{} : origin.substr(scheme + 3);
}

/// `https://a.example/page?x` has the origin `https://a.example`. Empty for
/// what is no absolute URL, which no browser sends.
std::string_view origin_of(std::string_view url) {
  auto scheme = url.find("://");
  return scheme == url.npos
           ? std::string_view{}
           : url.substr(0, url.find_first_of("/?#", scheme + 3));
}

/// Whether `host[:port]` is localhost or an IP address.
bool cannot_be_rebound(std::string_view authority) {
  const auto host = authority.starts_with('[')
                      ? authority.substr(1, authority.find(']') - 1)
                      : authority.substr(0, authority.find(':'));
  boost::system::error_code invalid;
  boost::asio::ip::make_address(std::string{host}, invalid);
  return !invalid || equal(host, "localhost");
}

/// A page loads the response as an image, a script, a frame or the like.
bool is_embedded(const http_request& request) {
  if (auto destination = request.header("sec-fetch-dest"))
    return destination != "empty" && destination != "document";
  const auto accepted = request.header("accept").value_or("");
  return accepted.starts_with("image/") || accepted.starts_with("text/css");
}

bool opens_console(const http_request& request) {
  return request.method == "GET" && request.path() == "/" &&
         request.header("sec-fetch-mode").value_or("navigate") == "navigate" &&
         !request.header("origin") && !is_embedded(request);
}

std::string refusal(std::string_view from) {
  return "a page of " + std::string{from.substr(0, 200)} +
         " may not call this node; QUEEN_CORS_ORIGINS lists those that may";
}

} // namespace

origins::origins(std::string_view listed, bool local_only)
  : local_only_(local_only) {
  while (!listed.empty()) {
    auto one = listed.substr(0, listed.find(','));
    listed.remove_prefix(std::min(listed.size(), one.size() + 1));
    while (one.ends_with('/'))
      one.remove_suffix(1);
    if (!one.empty())
      listed_.emplace_back(one);
  }
}

bool origins::lists(std::string_view origin) const {
  return std::any_of(listed_.begin(), listed_.end(),
                     [&](auto& each) { return equal(each, origin); });
}

bool origins::is_own(std::string_view origin,
                     const http_request& request) const {
  auto host = host_of(origin);
  return !host.empty() && equal(host, request.header("host").value_or("")) &&
         (!local_only_ || cannot_be_rebound(host));
}

std::string origins::problem(const http_request& request) const {
  const auto site = request.header("sec-fetch-site");
  // Only the browser can set this header, and a proxy may have changed Host.
  if (site == "same-origin" || opens_console(request))
    return {};
  const auto origin = request.header("origin");
  if (origin && lists(*origin))
    return {};
  if (origin && !is_own(*origin, request))
    return refusal(*origin);
  if (site == "cross-site" || site == "same-site" || is_embedded(request))
    return refusal("another site");
  // Over plain HTTP, a link or a form comes with nothing but its Referer.
  const auto referrer = origin_of(request.header("referer").value_or(""));
  if (!referrer.empty() && !lists(referrer) && !is_own(referrer, request))
    return refusal(referrer);
  return {};
}

std::string_view origins::named_for(const http_request& request) const {
  auto origin = request.header("origin");
  return origin && lists(*origin) ? *origin : std::string_view{};
}

bool is_preflight(const http_request& request) {
  return request.method == "OPTIONS" &&
         request.header("access-control-request-method").has_value();
}

bool is_forwarded(const http_request& request) {
  return request.header("forwarded") || request.header("x-forwarded-for") ||
         request.header("x-real-ip");
}

rendered answer_preflight() {
  return {204,
          {},
          {{"Access-Control-Allow-Methods", "GET, POST, PUT, DELETE"},
           {"Access-Control-Allow-Headers",
            "Authorization, Content-Type, Idempotency-Key, Queen-Worker, "
            "x-queen-tenant"},
           {"Access-Control-Max-Age", "600"}}};
}

} // namespace queen::net
