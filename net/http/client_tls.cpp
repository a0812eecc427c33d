#include "net/http/client_tls.hpp"

#include "net/http/file_content.hpp"

#include <boost/asio/error.hpp>

#include <algorithm>
#include <climits>

#include <openssl/err.h>
#include <openssl/ssl.h>

namespace queen::net {

namespace asio = boost::asio;

// -- one connection -----------------------------------------------------------

tls_session::tls_session(SSL* of) : ssl_(of, SSL_free) {}

static boost::system::error_code meaning_of(const SSL* ssl, int returned) {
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

size_t tls_session::read_some(std::span<char> into, error_code& ec) {
  ERR_clear_error(); // of other connections
  size_t count = 0;
  auto done = SSL_read_ex(ssl_.get(), into.data(), into.size(), &count);
  ec = done == 1 ? error_code{} : meaning_of(ssl_.get(), done);
  return count;
}

size_t tls_session::write_some(std::string_view bytes, error_code& ec) {
  ERR_clear_error();
  size_t count = 0;
  auto done = SSL_write_ex(ssl_.get(), bytes.data(), bytes.size(), &count);
  ec = done == 1 ? error_code{} : meaning_of(ssl_.get(), done);
  return count;
}

bool tls_session::has_more() const {
  return SSL_pending(ssl_.get()) > 0;
}

void tls_session::end() {
  ERR_clear_error();
  if (SSL_is_init_finished(ssl_.get()))
    SSL_shutdown(ssl_.get());
}

// -- the certificate ----------------------------------------------------------

static result<std::shared_ptr<SSL_CTX>> read_files(const std::string& cert,
                                                   const std::string& key) {
  ERR_clear_error();
  std::shared_ptr<SSL_CTX> out{SSL_CTX_new(TLS_server_method()), SSL_CTX_free};
  SSL_CTX_set_min_proto_version(out.get(), TLS1_2_VERSION);
  // Answers are written from a buffer that may move, and in parts.
  SSL_CTX_set_mode(out.get(), SSL_MODE_ENABLE_PARTIAL_WRITE |
                                SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                SSL_MODE_RELEASE_BUFFERS);
  auto refused = [](const char* name, const std::string& file) {
    char why[256];
    ERR_error_string_n(ERR_peek_last_error(), why, sizeof why);
    return error{errc::bad_setting,
                 std::string{name} + "=" + file + " cannot be used: " + why};
  };
  if (SSL_CTX_use_certificate_chain_file(out.get(), cert.c_str()) != 1)
    return refused("QUEEN_TLS_CERT", cert);
  if (SSL_CTX_use_PrivateKey_file(out.get(), key.c_str(), SSL_FILETYPE_PEM) !=
        1 ||
      SSL_CTX_check_private_key(out.get()) != 1)
    return refused("QUEEN_TLS_KEY", key);
  return out;
}

result<std::shared_ptr<client_tls>> client_tls::open(std::string cert,
                                                     std::string key) {
  std::shared_ptr<client_tls> out{new client_tls};
  out->cert_ = std::move(cert);
  out->key_ = std::move(key);
  if (auto read = out->look_again(); !read)
    return read.reason();
  return out;
}

result<void> client_tls::look_again() {
  const auto hash = std::hash<std::string>{}(file_content(cert_).value_or("") +
                                             file_content(key_).value_or(""));
  if (context_ && hash == loaded_hash_)
    return {};
  auto read = read_files(cert_, key_);
  // One of two new files may still be on its way.
  if (!read)
    return read.reason();
  std::lock_guard lock{mutex_};
  context_ = std::move(*read);
  loaded_hash_ = hash;
  return {};
}

std::unique_ptr<tls_session> client_tls::begin(int socket) const {
  SSL* ssl = nullptr;
  {
    std::lock_guard lock{mutex_};
    ssl = SSL_new(context_.get()); // and keeps it
  }
  SSL_set_fd(ssl, socket);
  SSL_set_accept_state(ssl);
  return std::make_unique<tls_session>(ssl);
}

} // namespace queen::net
