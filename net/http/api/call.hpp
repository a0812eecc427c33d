// What a handler is given and what it answers: the parts of a request as plain
// values, and a response as plain values. Handlers never see a socket, a clock
// or a random device.

#pragma once

#include "actors/admission/request_room.hpp"
#include "actors/domain/ids.hpp"
#include "actors/domain/replies.hpp"
#include "config/error.hpp"
#include "net/http/access/identity.hpp"
#include "net/http/json/json_reader.hpp"
#include "net/http/url.hpp"

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace queen::net {

using lookup = std::function<std::optional<std::string>(std::string_view name)>;

struct rendered;
/// How the engine's reply becomes an answer.
using rendering = rendered (*)(const domain::command& asked,
                               const domain::reply& reply);

struct http_call {
  std::shared_ptr<const std::string> body;
  std::vector<std::string> path; // the route's parameters, decoded once
  query_parameters query;
  lookup header;            // names in lower case
  domain::uuid tenant;      // from resolve_tenant
  std::string producer_sub; // of the token; empty without one
  bool tokens = false;      // the node asks for them
  bool from_here = false;   // the client has a loopback address
  std::optional<identity> who;
  domain::time_us now = 0; // by the broker's clock, or nearly
  // The body, once its handler has read it.
  mutable std::optional<json_document> document;
  // Set by the handler when the call asks for another answer than its route's.
  mutable rendering answer_as = nullptr;
};

/// What of a call had no effect, as the header Queen-Ignored tells it: at most
/// ten names, of printable ASCII. Empty: everything counted.
std::string ignored_in(const http_call& call);

/// Settings that decide what a call may ask for.
struct limits {
  size_t body_bytes_max = 64 << 20; // also of what was packed
  size_t kv_value_bytes_max = 65536;
  uint32_t timer_horizon_s = 90 * 86400;
  size_t timer_payload_bytes_max = 1 << 20;
  size_t name_bytes_max = domain::name_bytes_max;
  size_t headers_max = 64, header_bytes_max = 8192; // of a message
  domain::subscription_mode default_mode = domain::subscription_mode::from_new;
  bool tenancy_header = false;
  bool encrypts = false; // this node has a QUEEN_ENCRYPTION_KEY
};

/// Transaction ids are stored with a two-byte length.
inline constexpr size_t transaction_id_bytes_max = 65535;
/// Ten years, in seconds: the largest duration that a call may name.
inline constexpr int64_t seconds_max = int64_t{10} * 365 * 86400;

/// Where new ids come from: the environment, which the simulator replaces.
class id_source {
public:
  virtual ~id_source() = default;
  virtual domain::uuid next() = 0;
};

/// What a client takes with its answer, as a lease. When this ends before the
/// client has the answer, it is given back.
class delivery {
public:
  delivery() = default;
  explicit delivery(std::function<void()> give_back)
    : give_back_(std::move(give_back)) {}
  delivery(delivery&& other) noexcept
    : give_back_(std::exchange(other.give_back_, nullptr)) {}
  delivery& operator=(delivery&& other) noexcept {
    std::swap(give_back_, other.give_back_);
    return *this;
  }
  ~delivery() {
    if (give_back_)
      give_back_();
  }

  void arrived() { give_back_ = nullptr; }
  explicit operator bool() const { return give_back_ != nullptr; }

private:
  std::function<void()> give_back_;
};

struct rendered {
  unsigned status = 200;
  std::string body;
  std::vector<std::pair<std::string, std::string>> headers;
  delivery gives = {};
  actors::request_room::share memory = {}; // reserved for the body
};

/// A command for the engine, or the answer already.
template <class Command>
using parsed = std::variant<Command, rendered>;

unsigned status_of(errc code) noexcept;

/// `{"error","code"}`: the shape of every route that has none of its own.
rendered plain_error(errc code, std::string_view message);
/// The same, of an error that the engine answered; Retry-After where it helps.
rendered render_error(const error& reason);
/// Adds Retry-After when the table names one.
void add_retry_after(rendered& answer, errc code);

/// The tenant of a call. Errors: bad_tenant.
result<domain::uuid> resolve_tenant(const lookup& header, const limits& bounds);

// -- query strings ------------------------------------------------------------

/// Reads typed query parameters; the first that is wrong is the problem.
class query_reader {
public:
  explicit query_reader(const query_parameters& query) : query_(query) {}

  /// Empty counts as absent.
  std::optional<std::string> text(std::string_view name);
  /// `unit` is for names that do not say theirs.
  std::optional<int64_t> integer(std::string_view name, int64_t min,
                                 int64_t max, std::string_view unit = {});
  /// true, 1, false, 0, in any case.
  std::optional<bool> boolean(std::string_view name);
  std::optional<domain::time_us> time(std::string_view name);

  void fail(std::string message);
  bool failed() const { return !problem_.empty(); }
  const std::string& problem() const { return problem_; }

private:
  const query_parameters& query_;
  std::string problem_;
};

/// `must be a whole number of seconds from 1 to 60`; what no value can exceed
/// is left out.
std::string wanted_number(int64_t min, int64_t max, std::string_view unit);

/// `.` and `..` are names that HTTP clients drop from paths, so that a call
/// about one would reach something else.
inline bool is_lost_in_paths(std::string_view name) {
  return name == "." || name == "..";
}
inline constexpr std::string_view lost_in_paths =
  "must not be . or .., which HTTP clients drop from paths";

/// Whether a name of the path can be one: UTF-8 and within the budget. Empty
/// result: yes.
std::string path_problem(std::string_view what, std::string_view name,
                         const limits& bounds);

} // namespace queen::net
