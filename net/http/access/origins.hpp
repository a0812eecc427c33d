// Which web pages may call this node. A browser sends requests of any page to
// any address that its user reaches, a broker on the same machine included; it
// says from where they come, and other clients say nothing of the kind.

#pragma once

#include "net/http/request.hpp"

namespace queen::net {

class origins {
public:
  /// `https://a.example,http://b.example:3000`: pages of other sites that may.
  /// `local_only`: the node listens on loopback without tokens. Then a page
  /// under any DNS name is foreign, since the name may have been rebound.
  explicit origins(std::string_view listed = {}, bool local_only = false);

  /// Why the request is refused; empty: it is not.
  std::string problem(const http_request& request) const;
  /// The origin that the answer must name, so that its page may read it; empty:
  /// the page is this node's own, or no page asks.
  std::string_view named_for(const http_request& request) const;

private:
  bool lists(std::string_view origin) const;
  bool is_own(std::string_view origin, const http_request& request) const;

  std::vector<std::string> listed_;
  bool local_only_;
};

/// Browsers ask first whether a page may call (`OPTIONS`).
bool is_preflight(const http_request& request);
rendered answer_preflight();

/// A proxy says that the request comes from another machine.
bool is_forwarded(const http_request& request);

} // namespace queen::net
