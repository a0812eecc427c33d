// A request as it arrived, and the parser that fills it from bytes.

#pragma once

#include "config/error.hpp"
#include "config/memory_budget.hpp"
#include "net/http/http_response.hpp"
#include "net/http/input_dates.hpp"

#include <boost/beast/http/basic_parser.hpp>

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace queen::net {

namespace beast = boost::beast;

struct http_request {
  std::string method;
  std::string target; // raw, as sent
  // Names in lower case.
  std::vector<std::pair<std::string, std::string>> headers;
  std::shared_ptr<const std::string> body;
  std::string client_address; // the IP address
  input_date first_bytes;
  bool keep_alive = true;
  bool http_1_0 = false;
  bool from_loopback = false;       // the client has a loopback address
  memory_budget::allocation memory; // reserved for the body

  std::string_view path() const {
    return std::string_view{target}.substr(0, target.find('?'));
  }
  std::string_view query() const {
    auto mark = target.find('?');
    return mark == std::string::npos
             ? std::string_view{}
             : std::string_view{target}.substr(mark + 1);
  }
  std::optional<std::string_view> header(std::string_view lower_name) const;
};

/// One request. Bytes that belong to the next one are not consumed.
class request_parser : public beast::http::basic_parser<true> {
public:
  request_parser(size_t header_bytes_max, uint64_t body_bytes_max);

  /// Call when the request is complete.
  http_request take();
  bool wants_continue() const { return expects_ && !http_1_0(); }
  /// The part that has been parsed.
  http_request& so_far() { return request_; }
  /// The memory that the body needs, as far as it is known.
  uint64_t body_bytes_expected() const;
  void reserve(uint64_t body_bytes) { body_.reserve(body_bytes); }
  /// Records that 100 Continue was sent.
  void continued() { expects_ = false; }
  /// The error to report for a failed `put`.
  error rejection(const beast::error_code& failure) const;

private:
  using code = beast::error_code;
  using text = beast::string_view;

  bool http_1_0() const { return request_.http_1_0; }
  void on_request_impl(beast::http::verb, text method, text target, int version,
                       code&) override;
  void on_response_impl(int, text, int, code&) override {}
  void on_field_impl(beast::http::field, text name, text value, code&) override;
  void on_header_impl(code&) override;
  void on_body_init_impl(const boost::optional<uint64_t>& length,
                         code&) override;
  size_t on_body_impl(text bytes, code&) override;
  void on_chunk_header_impl(uint64_t, text extensions, code&) override;
  size_t on_chunk_body_impl(uint64_t remain, text bytes, code&) override;
  void on_finish_impl(code&) override {}

  http_request request_;
  std::string body_;
  std::optional<errc> rejection_;
  size_t header_bytes_max_;
  size_t extra_bytes_ = 0; // chunk extensions and trailers
  bool in_trailers_ = false;
  bool expects_ = false;
};

} // namespace queen::net
