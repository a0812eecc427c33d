// TLS for clients: the node's certificate, and what becomes of bytes on one
// connection. The socket stays non-blocking, and whoever waits for it does so
// as without TLS.

#pragma once

#include "config/error.hpp"

#include <boost/system/error_code.hpp>

#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>

using SSL = struct ssl_st;
using SSL_CTX = struct ssl_ctx_st;

namespace queen::net {

class tls_session {
public:
  using error_code = boost::system::error_code;

  explicit tls_session(SSL* of);

  /// Both as a socket's: would_block, eof, or what went wrong.
  size_t read_some(std::span<char> into, error_code& ec);
  size_t write_some(std::string_view bytes, error_code& ec);
  /// Bytes were taken off the socket that nobody has read.
  bool has_more() const;
  /// Tells the client that nothing follows.
  void end();

private:
  std::shared_ptr<SSL> ssl_;
};

class client_tls {
public:
  /// Errors: bad_setting.
  static result<std::shared_ptr<client_tls>> open(std::string cert,
                                                  std::string key);
  /// From any thread.
  std::unique_ptr<tls_session> begin(int socket) const;
  /// Now and then: the files may have changed. Connections keep what they began
  /// with. Errors: bad_setting; then the certificate from before goes on.
  result<void> look_again();

private:
  client_tls() = default;

  std::string cert_, key_;
  mutable std::mutex mutex_; // of the context
  std::shared_ptr<SSL_CTX> context_;
  size_t loaded_hash_ = 0; // of both files
};

} // namespace queen::net
