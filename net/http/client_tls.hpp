// TLS for client connections: the node's certificate, and one session per
// connection. Sockets stay non-blocking and are polled as without TLS.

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

  explicit tls_session(SSL* ssl);

  /// Both report errors like a socket: would_block, eof or a failure.
  size_t read_some(std::span<char> buffer, error_code& ec);
  size_t write_some(std::string_view bytes, error_code& ec);
  /// True if OpenSSL holds decrypted bytes that have not been read.
  bool has_buffered_input() const;
  bool handshake_started() const;
  bool handshake_finished() const;
  /// Sends close_notify.
  void shutdown();

private:
  std::shared_ptr<SSL> ssl_;
};

class client_tls {
public:
  /// Errors: bad_setting.
  static result<std::shared_ptr<client_tls>> open(std::string cert_path,
                                                  std::string key_path);
  /// Thread safe.
  std::unique_ptr<tls_session> new_session(int socket) const;
  /// Loads the files if they have changed; open connections keep their
  /// certificate. On a bad_setting error the previous certificate stays in use.
  result<void> reload();
  /// The context that new connections use. Thread safe.
  std::shared_ptr<SSL_CTX> context() const {
    const std::lock_guard lock{mutex_};
    return context_;
  }

private:
  client_tls() = default;

  std::string cert_path_, key_path_;
  mutable std::mutex mutex_; // guards `context_`
  std::shared_ptr<SSL_CTX> context_;
  size_t loaded_hash_ = 0; // of both files
};

} // namespace queen::net
