// One keep-alive HTTP/1.1 connection of the load generator. Hand-written
// framing, since the generator shares two cores with what it measures.

#pragma once

#include <boost/asio/awaitable.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>

#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace queen::bench {

namespace asio = boost::asio;
using asio::awaitable;

struct target {
  std::string host = "127.0.0.1";
  uint16_t port = 6632;
};

struct answer {
  int status = 0;
  std::string_view body; // until the connection's next call
};

/// One call at a time. A connection that breaks throws.
class connection {
public:
  connection(asio::io_context& io, const target& where);
  /// Null when nobody listens there.
  static std::unique_ptr<connection> try_to(asio::io_context& io,
                                            const target& where);

  awaitable<answer> post(std::string_view path, std::string_view body);
  awaitable<answer> put(std::string_view path, std::string_view body);
  awaitable<answer> get(std::string_view path);
  awaitable<answer> remove(std::string_view path); // DELETE

  // For other protocols.
  /// The size of the message that the bytes begin with; npos: not known yet.
  using framing = std::function<size_t(std::string_view)>;
  awaitable<void> write(std::string_view bytes);
  /// The next message, valid until the one after it is read.
  awaitable<std::string_view> read(framing size_of);

private:
  awaitable<answer> send_json(std::string_view method, std::string_view path,
                              std::string_view body);
  awaitable<answer> exchange();
  awaitable<void> receive();
  /// Status 0: more has to be read.
  answer parse() const;

  asio::ip::tcp::socket socket_;
  std::string out_;
  std::string in_;
  size_t filled_ = 0, taken_ = 0; // of `in_`
};

} // namespace queen::bench
