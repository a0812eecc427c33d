// The input and output of a route handler, as plain values. Handlers never see
// a socket, a clock or a random device.

#pragma once

#include "actors/domain/ids.hpp"
#include "actors/domain/replies.hpp"
#include "config/error.hpp"
#include "config/json/json_reader.hpp"
#include "net/api/request_size.hpp"
#include "net/auth/identity.hpp"
#include "net/http/http_response.hpp"
#include "net/http/input_dates.hpp"
#include "net/http/url.hpp"
#include "persistence/format_level.hpp"

#include <array>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace queen::net {

using header_lookup =
  std::function<std::optional<std::string>(std::string_view name)>;

using command_ptr = std::shared_ptr<const domain::command>;
/// A client's command until its admission, while the gateway still adds to it.
using parsed_command = std::shared_ptr<domain::command>;

/// Turns an actor's reply into an HTTP response.
using reply_renderer = http_response (*)(const domain::command& command,
                                         const domain::reply& reply);

struct request_context {
  std::shared_ptr<const std::string> body;
  std::vector<std::string> path; // the route's parameters, decoded once
  query_parameters query;
  header_lookup header; // names in lower case
  // All that `header` finds, which also keeps them alive.
  std::span<const std::pair<std::string, std::string>> headers;
  domain::uuid tenant;       // from resolve_tenant
  std::string producer_sub;  // the token's subject; empty without a token
  bool auth_enabled = false; // the node requires tokens
  bool is_loopback = false;  // the client connects from a loopback address
  std::string client_address;
  std::optional<identity> principal;
  domain::time_us now = 0; // the broker's clock when the request was dispatched
  input_date first_bytes;
  format_level level = newest_level; // of the tenant's Raft group
  format_level client_level = 0;     // from Queen-Level; 0: not stated
  // The parsed body, once the handler has read it.
  mutable std::optional<json_document> document;
  mutable request_size size;
  // Set by the handler if the request asks for another response format than the
  // route's default.
  mutable reply_renderer renderer = nullptr;
};

/// Whether what the request cannot use is refused, instead of being ignored.
bool refuses_unused(const request_context& request);

/// The value of the Queen-Ignored header of format level 10: up to ten query
/// parameters and body fields that no handler read. Empty at a higher level.
std::string ignored_names(const request_context& request);

/// The settings that bound what a request may ask for.
struct limits {
  size_t body_bytes_max = 64 << 20; // also applies after decompression
  size_t kv_value_bytes_max = 65536;
  uint32_t timer_horizon_s = 90 * 86400;
  size_t timer_payload_bytes_max = 1 << 20;
  size_t name_bytes_max = domain::name_bytes_max;
  size_t headers_max = 64, header_bytes_max = 8192; // per message
  // Where a group starts below `feature::lossless_groups`, unless it says.
  domain::subscription_mode default_mode = domain::subscription_mode::from_new;
  bool tenancy_header = false;
  bool encrypts = false; // this node has a QUEEN_ENCRYPTION_KEY
  std::array<char, 32> identity_secret = {}; // derived from that key
};

/// Transaction ids are stored with a two-byte length.
inline constexpr size_t transaction_id_bytes_max = 65535;
/// Ten years, in seconds: the largest duration that a request may specify.
inline constexpr int64_t seconds_max = int64_t{10} * 365 * 86400;

/// Generates ids. It is backed by the environment, which the simulator
/// replaces.
class id_source {
public:
  virtual ~id_source() = default;
  virtual domain::uuid next() = 0;
  /// An id that sorts after those of earlier requests, even within one
  /// millisecond.
  virtual domain::uuid next_sortable() { return next(); }
};

/// The result of parsing a request: the work to do, an immediate response, or
/// an error, which is rendered in the route's error format.
template <class Work>
using parsed = std::variant<Work, http_response, error>;

/// The tenant of a request. Errors: bad_tenant.
result<domain::uuid> resolve_tenant(const header_lookup& header,
                                    const limits& bounds);

// -- query strings ------------------------------------------------------------

/// Reads typed query parameters and records the first problem.
class query_reader {
public:
  explicit query_reader(const query_parameters& query) : query_(query) {}

  /// Empty counts as absent.
  std::optional<std::string> text(std::string_view name);
  /// `unit` appears in the error message, for names that do not include their
  /// unit.
  std::optional<int64_t> integer(std::string_view name, int64_t min,
                                 int64_t max, std::string_view unit = {});
  /// true, 1, false, 0, in any case.
  std::optional<bool> boolean(std::string_view name);
  std::optional<domain::time_us> time(std::string_view name);

  void fail(std::string message);
  bool failed() const { return !problem_.empty(); }
  const std::string& problem() const { return problem_; }
  /// The first problem as a bad_request.
  result<void> status() const;

private:
  const query_parameters& query_;
  std::string problem_;
};

/// For example `must be a whole number of seconds from 1 to 60`. A maximum of
/// INT64_MAX is omitted.
std::string integer_range_message(int64_t min, int64_t max,
                                  std::string_view unit);

/// The range that a limit of a request must be in. Format level 10 accepts any
/// value, which the handler then moves into that range.
int64_t accepted_min(const request_context& request, int64_t min);
int64_t accepted_max(const request_context& request, int64_t max);

/// The query parameter `limit`, from 1 to `max`.
std::optional<size_t> read_page_limit(const request_context& request,
                                      query_reader& in, int64_t max = 1000);

/// HTTP clients remove the segments `.` and `..` from paths, so a request for
/// such a name would reach another resource.
inline bool is_dot_segment(std::string_view name) {
  return name == "." || name == "..";
}
inline constexpr std::string_view dot_segment_message =
  "must not be . or .., which HTTP clients drop from paths";

/// Checks that a name from the path is UTF-8 and within the length limit.
/// Returns the error message, or an empty string if the name is valid.
std::string path_name_problem(std::string_view kind, std::string_view name,
                              const limits& bounds);

/// The same check. Errors: bad_request.
result<void> check_path_name(std::string_view kind, std::string_view name,
                             const limits& bounds);

/// An empty transaction for this request, with a new request id.
domain::transaction new_transaction(domain::request_kind kind,
                                    const request_context& request,
                                    id_source& ids);

} // namespace queen::net
