#include "net/auth/origin_policy.hpp"

#include <boost/asio/ip/address.hpp>
#include <boost/beast/core/string.hpp>

#include <algorithm>

namespace queen::net {

namespace {

bool equal_ignoring_case(std::string_view a, std::string_view b) {
  return beast::iequals({a.data(), a.size()}, {b.data(), b.size()});
}

/// The host of `https://a.example:3000` is `a.example:3000`.
std::string_view host_of(std::string_view origin) {
  auto scheme = origin.find("://");
  return scheme == origin.npos ? std::string_view{} : origin.substr(scheme + 3);
}

/// The origin of `https://a.example/page?x` is `https://a.example`. Empty for a
/// relative URL, which no browser sends.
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
  return !invalid || equal_ignoring_case(host, "localhost");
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

std::string rejection_text(std::string_view origin) {
  return "a page of " + std::string{origin.substr(0, 200)} +
         " may not call this node; QUEEN_CORS_ORIGINS lists those that may";
}

} // namespace

origin_policy::origin_policy(std::string_view allowed, bool local_only)
  : local_only_(local_only) {
  while (!allowed.empty()) {
    auto entry = allowed.substr(0, allowed.find(','));
    allowed.remove_prefix(std::min(allowed.size(), entry.size() + 1));
    while (entry.starts_with(' '))
      entry.remove_prefix(1);
    while (entry.ends_with('/') || entry.ends_with(' '))
      entry.remove_suffix(1);
    if (entry.empty())
      continue;
    allowed_.emplace_back(entry);
    // Browsers omit the default port.
    if ((entry.starts_with("https://") && entry.ends_with(":443")) ||
        (entry.starts_with("http://") && entry.ends_with(":80")))
      allowed_.emplace_back(entry.substr(0, entry.rfind(':')));
  }
}

bool origin_policy::is_allowed(std::string_view origin) const {
  return std::any_of(allowed_.begin(), allowed_.end(), [&](auto& allowed) {
    return equal_ignoring_case(allowed, origin);
  });
}

bool origin_policy::is_own(std::string_view origin,
                           const http_request& request) const {
  auto host = host_of(origin);
  return !host.empty() &&
         equal_ignoring_case(host, request.header("host").value_or("")) &&
         (!local_only_ || cannot_be_rebound(host));
}

std::string origin_policy::rejection(const http_request& request) const {
  const auto site = request.header("sec-fetch-site");
  // Only the browser can set this header, and a proxy may have changed Host.
  if (site == "same-origin" || opens_console(request))
    return {};
  const auto origin = request.header("origin");
  if (origin && is_allowed(*origin))
    return {};
  if (origin && !is_own(*origin, request))
    return rejection_text(*origin);
  if (site == "cross-site" || site == "same-site" || is_embedded(request))
    return rejection_text("another site");
  // Over plain HTTP, a link or a form comes with nothing but its Referer.
  const auto referrer = origin_of(request.header("referer").value_or(""));
  if (!referrer.empty() && !is_allowed(referrer) && !is_own(referrer, request))
    return rejection_text(referrer);
  return {};
}

std::string_view
origin_policy::allowed_origin(const http_request& request) const {
  auto origin = request.header("origin");
  return origin && is_allowed(*origin) ? *origin : std::string_view{};
}

bool is_preflight(const http_request& request) {
  return request.method == "OPTIONS" &&
         request.header("access-control-request-method").has_value();
}

bool is_forwarded(const http_request& request) {
  return request.header("forwarded") || request.header("x-forwarded-for") ||
         request.header("x-real-ip");
}

http_response preflight_response() {
  return {
    204,
    {},
    {{"Access-Control-Allow-Methods", "GET, POST, PUT, DELETE"},
     {"Access-Control-Allow-Headers",
      "Authorization, Content-Type, Idempotency-Key, Queen-Worker, "
      "x-queen-tenant, Queen-Pop-Id, Queen-Attempt, Queen-Require-Queues, "
      "Queen-Require-Current, Queen-Level"},
     {"Access-Control-Max-Age", "600"}}};
}

} // namespace queen::net
