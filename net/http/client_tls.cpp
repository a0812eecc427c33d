#include "net/http/client_tls.hpp"

#include "net/http/file_content.hpp"

#include <boost/asio/error.hpp>

#include <algorithm>
#include <climits>

#include <openssl/err.h>
#include <openssl/ssl.h>

namespace queen::net {

namespace asio = boost::asio;

// -- sessions -----------------------------------------------------------------

tls_session::tls_session(SSL* ssl) : ssl_(ssl, SSL_free) {}

static boost::system::error_code error_code_of(const SSL* ssl, int returned) {
  switch (SSL_get_error(ssl, returned)) {
  case SSL_ERROR_WANT_READ:
  case SSL_ERROR_WANT_WRITE:
    return asio::error::would_block;
  case SSL_ERROR_ZERO_RETURN:
    return asio::error::eof;
  default:
    return asio::error::connection_reset;
  }
}

size_t tls_session::read_some(std::span<char> buffer, error_code& ec) {
  ERR_clear_error(); // errors left by other connections
  size_t count = 0;
  auto status = SSL_read_ex(ssl_.get(), buffer.data(), buffer.size(), &count);
  ec = status == 1 ? error_code{} : error_code_of(ssl_.get(), status);
  return count;
}

size_t tls_session::write_some(std::string_view bytes, error_code& ec) {
  ERR_clear_error();
  size_t count = 0;
  auto status = SSL_write_ex(ssl_.get(), bytes.data(), bytes.size(), &count);
  ec = status == 1 ? error_code{} : error_code_of(ssl_.get(), status);
  return count;
}

bool tls_session::has_buffered_input() const {
  return SSL_pending(ssl_.get()) > 0;
}

bool tls_session::handshake_started() const {
  return SSL_in_before(ssl_.get()) == 0;
}

bool tls_session::handshake_finished() const {
  return SSL_is_init_finished(ssl_.get()) != 0;
}

void tls_session::shutdown() {
  ERR_clear_error();
  if (handshake_finished())
    SSL_shutdown(ssl_.get());
}

// -- the certificate ----------------------------------------------------------

static result<std::shared_ptr<SSL_CTX>>
load_context(const std::string& cert_path, const std::string& key_path) {
  ERR_clear_error();
  std::shared_ptr<SSL_CTX> out{SSL_CTX_new(TLS_server_method()), SSL_CTX_free};
  SSL_CTX_set_min_proto_version(out.get(), TLS1_2_VERSION);
  // Responses are written in parts, from a buffer that may move.
  SSL_CTX_set_mode(out.get(), SSL_MODE_ENABLE_PARTIAL_WRITE |
                                SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                SSL_MODE_RELEASE_BUFFERS);
  auto failure = [](const char* name, const std::string& file) {
    char reason[256];
    ERR_error_string_n(ERR_peek_last_error(), reason, sizeof reason);
    return error{errc::bad_setting,
                 std::string{name} + "=" + file + " cannot be used: " + reason};
  };
  if (SSL_CTX_use_certificate_chain_file(out.get(), cert_path.c_str()) != 1)
    return failure("QUEEN_TLS_CERT", cert_path);
  if (SSL_CTX_use_PrivateKey_file(out.get(), key_path.c_str(),
                                  SSL_FILETYPE_PEM) != 1 ||
      SSL_CTX_check_private_key(out.get()) != 1)
    return failure("QUEEN_TLS_KEY", key_path);
  return out;
}

result<std::shared_ptr<client_tls>> client_tls::open(std::string cert_path,
                                                     std::string key_path) {
  std::shared_ptr<client_tls> out{new client_tls};
  out->cert_path_ = std::move(cert_path);
  out->key_path_ = std::move(key_path);
  TRY(out->reload());
  return out;
}

result<void> client_tls::reload() {
  const auto hash =
    std::hash<std::string>{}(file_content(cert_path_).value_or("") +
                             file_content(key_path_).value_or(""));
  if (context_ && hash == loaded_hash_)
    return {};
  // If only one of the two files has been replaced so far, this fails.
  auto loaded = TRY(load_context(cert_path_, key_path_));
  std::lock_guard lock{mutex_};
  context_ = std::move(loaded);
  loaded_hash_ = hash;
  return {};
}

std::unique_ptr<tls_session> client_tls::new_session(int socket) const {
  SSL* ssl = nullptr;
  {
    std::lock_guard lock{mutex_};
    ssl = SSL_new(context_.get()); // takes a reference to the context
  }
  SSL_set_fd(ssl, socket);
  SSL_set_accept_state(ssl);
  return std::make_unique<tls_session>(ssl);
}

} // namespace queen::net
