// The one definition of "this host is the local machine". Security checks rely
// on it, so a name counts only if DNS cannot point it elsewhere.

#pragma once

#include <string>
#include <string_view>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <strings.h>

namespace queen::config {

/// True for `localhost`, 127.0.0.0/8, ::1 and IPv4-mapped loopback addresses.
/// `host` has no port; an IPv6 address may be in brackets.
inline bool is_loopback_host(std::string_view host) {
  if (host.size() > 2 && host.front() == '[' && host.back() == ']')
    host = host.substr(1, host.size() - 2);
  if (host.contains('\0'))
    return false;
  const std::string text{host};
  if (::strcasecmp(text.c_str(), "localhost") == 0)
    return true;
  if (in_addr v4{}; ::inet_pton(AF_INET, text.c_str(), &v4) == 1)
    return ntohl(v4.s_addr) >> 24U == IN_LOOPBACKNET;
  in6_addr v6{};
  if (::inet_pton(AF_INET6, text.c_str(), &v6) != 1)
    return false;
  return IN6_IS_ADDR_LOOPBACK(&v6) ||
         (IN6_IS_ADDR_V4MAPPED(&v6) && v6.s6_addr[12] == IN_LOOPBACKNET);
}

} // namespace queen::config
