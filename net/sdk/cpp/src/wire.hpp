// The JSON forms of the HTTP API, to and from the library's values. Pure.

#pragma once

#include "net/sdk/cpp/connection.hpp"
#include "net/sdk/cpp/failover.hpp"
#include "net/sdk/cpp/json_text.hpp"

#include "net/sdk/cpp/include/queen/client.hpp"

namespace queen::sdk {

namespace http = queen::client;
using http::json_view;
using std::chrono::milliseconds;
using steady = std::chrono::steady_clock;

class object_builder {
public:
  object_builder& json(std::string_view name, std::string_view value);
  object_builder& text(std::string_view name, std::string_view value) {
    return json(name, json_string(value));
  }
  /// These leave the member out if the value is empty.
  object_builder& optional_text(std::string_view name, std::string_view value);
  object_builder& number(std::string_view name, std::optional<int64_t> value);
  object_builder& headers(const header_map& values);
  template <class Duration>
  object_builder& count(std::string_view name,
                        const std::optional<Duration>& length) {
    return length ? number(name, length->count()) : *this;
  }
  object_builder& lifetime(const expiry& value);
  std::string finish() const { return "{" + members_ + "}"; }

private:
  std::string members_;
};

/// Returns `text`; throws std::invalid_argument unless it is JSON. Text that is
/// spliced into a request must not be able to change the request's structure.
std::string_view checked_json(std::string_view text);
/// Returns `text`; throws std::invalid_argument unless it is UTF-8.
std::string_view checked_text(std::string_view text);

object_builder kv_operation(std::string_view op, const std::string& ns,
                            const std::string& key);
object_builder ack_fields(const message& input, const ack_options& options);
/// Both run the queue's schema.
std::string push_item(const queue& target, const new_message& output);
std::string timer_operation(std::string_view op, const queue& target,
                            const timer& entry);
/// The options that are set, as a JSON object.
std::string options_json(const queue_options& given);
std::string configure_body(const queue& definition,
                           const std::string& mode = {});
/// The pop parameter that takes `from`, which is a mode or a time.
const char* start_parameter(const std::string& from);
/// A pop that is resent under its name returns the batch that it has leased.
constexpr const char* pop_name_header = "Queen-Pop-Id";
http::request pop_request(const std::string& queue_name,
                          const pop_options& options);
http::request renew_request(const std::string& lease_id,
                            std::chrono::seconds length);
/// For KV, timers and locks. `operations` are JSON objects separated by commas.
http::request operations_request(const char* path, std::string_view operations);
http::request transaction_request(std::string body);

/// Whether something in front of the broker has responded in its place.
bool is_foreign(const http::request& request, const http::response& response);
/// Applies the failover policy. A success is reported.
http::failover::reaction reaction_to(const http::response& response);
/// Whether the request was rejected temporarily, or met an outage.
bool is_transient(const http::response& response);
/// Whether the request may or may not have taken effect.
bool has_unknown_outcome(const http::response& response);
/// Whether the broker itself has responded with this status.
bool is_rejection(const http::response& response, int status);
/// Converts a non-2xx response or a rollback to an error.
error error_of(const http::response& response);
/// Whether the request wrote nothing because a queue is at its size limit.
bool is_queue_full(const http::response& response);
/// A view of the body. Throws `error` unless the response is the broker's 2xx.
json_view body_of(const http::response& response);
json_view body_of(http::response&&) = delete;
/// The only element of `results`; throws `error` if there is none.
json_view only_result(const http::response& response);
std::vector<message> read_messages(json_view list);
std::vector<message> read_messages(const http::response& response);

} // namespace queen::sdk
