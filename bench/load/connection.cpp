#include "bench/load/connection.hpp"

#include <boost/asio/buffer.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/write.hpp>

#include <charconv>
#include <cstring>
#include <utility>

namespace queen::bench {

connection::connection(asio::io_context& io, const target& where)
  : socket_(io), in_(65536, '\0') {
  socket_.connect({asio::ip::make_address(where.host), where.port});
  socket_.set_option(asio::ip::tcp::no_delay(true));
  socket_.non_blocking(true);
}

std::unique_ptr<connection> connection::try_to(asio::io_context& io,
                                               const target& where) {
  try {
    return std::make_unique<connection>(io, where);
  } catch (const boost::system::system_error&) {
    return nullptr;
  }
}

awaitable<answer> connection::post(std::string_view path,
                                   std::string_view body) {
  return send_json("POST", path, body);
}

awaitable<answer> connection::put(std::string_view path,
                                  std::string_view body) {
  return send_json("PUT", path, body);
}

awaitable<answer> connection::send_json(std::string_view method,
                                        std::string_view path,
                                        std::string_view body) {
  out_.assign(method).append(" ").append(path);
  out_.append(" HTTP/1.1\r\nHost: bench\r\nContent-Type: application/json\r\n"
              "Content-Length: ");
  out_.append(std::to_string(body.size())).append("\r\n\r\n").append(body);
  return exchange();
}

awaitable<answer> connection::get(std::string_view path) {
  out_.assign("GET ").append(path).append(" HTTP/1.1\r\nHost: bench\r\n\r\n");
  return exchange();
}

awaitable<answer> connection::remove(std::string_view path) {
  out_.assign("DELETE ").append(path).append(
    " HTTP/1.1\r\nHost: bench\r\n\r\n");
  return exchange();
}

awaitable<answer> connection::exchange() {
  filled_ = 0;
  co_await write(out_);
  for (;;) {
    co_await receive();
    if (auto done = parse(); done.status != 0)
      co_return done;
  }
}

awaitable<std::string_view> connection::read(framing size_of) {
  for (;;) {
    std::string_view left{in_.data() + taken_, filled_ - taken_};
    if (auto size = size_of(left); size <= left.size()) {
      taken_ += size;
      co_return left.substr(0, size);
    }
    std::memmove(in_.data(), left.data(), left.size());
    filled_ -= std::exchange(taken_, 0);
    co_await receive();
  }
}

awaitable<void> connection::write(std::string_view bytes) {
  // Nearly always the kernel takes it whole: no turn of the loop for that.
  boost::system::error_code full;
  auto sent = socket_.write_some(asio::buffer(bytes), full);
  if (sent < bytes.size())
    co_await asio::async_write(socket_, asio::buffer(bytes) + sent,
                               asio::use_awaitable);
}

awaitable<void> connection::receive() {
  if (filled_ == in_.size())
    in_.resize(in_.size() * 2);
  filled_ += co_await socket_.async_read_some(
    asio::buffer(in_.data() + filled_, in_.size() - filled_),
    asio::use_awaitable);
}

answer connection::parse() const {
  std::string_view all{in_.data(), filled_};
  auto end = all.find("\r\n\r\n");
  if (end == all.npos || end < 12)
    return {};
  auto head = all.substr(0, end);
  int status = 0;
  std::from_chars(head.data() + 9, head.data() + 12, status);
  constexpr std::string_view name = "Content-Length: ";
  size_t length = 0;
  if (auto at = head.find(name); at != head.npos)
    std::from_chars(head.data() + at + name.size(), head.data() + head.size(),
                    length);
  if (all.size() < end + 4 + length)
    return {};
  return {status, all.substr(end + 4, length)};
}

} // namespace queen::bench
