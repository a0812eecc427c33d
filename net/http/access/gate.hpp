// Who may call which route, by the token of the request. Lives on an io thread;
// several may have the same keys.

#pragma once

#include "net/http/access/key_source.hpp"
#include "net/http/access/token_cache.hpp"
#include "net/http/request.hpp"

namespace queen::net {

struct gate_settings {
  token_rules rules;
  std::vector<std::string> open_paths; // with a slash at the end: all under it
  bool tenants = false;                // there are several
};

/// When a request came.
struct moment {
  int64_t wall_s = 0; // since 1970
  key_source::time_point steady;
};

class gate {
public:
  gate(boost::asio::io_context& io, std::shared_ptr<key_source> keys,
       gate_settings settings)
    : io_(io), keys_(std::move(keys)), settings_(std::move(settings)) {}

  /// Whom a request speaks for, none when it says nothing and need not; or why
  /// it may not.
  using verdict = std::variant<std::optional<identity>, denial>;
  /// At once, unless a newer key set is asked first.
  void judge(const http_request& request, access_level needed,
             const moment& now, std::function<void(verdict)> then);

private:
  bool is_open(std::string_view path) const;
  verdict decide(const std::string& token, access_level needed, int64_t now_s);

  boost::asio::io_context& io_;
  std::shared_ptr<key_source> keys_;
  gate_settings settings_;
  token_cache verified_;
};

rendered refuse_access(const denial& why);

} // namespace queen::net
