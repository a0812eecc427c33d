#include "net/sdk/cpp/failover.hpp"

#include "net/sdk/cpp/json_text.hpp"

#include <algorithm>
#include <array>

namespace queen::client::failover {

reaction react_to(attempt::end ending, int status, std::string_view code) {
  auto leave_node = [](budget limit, bool in_doubt) {
    return reaction{action::move, limit, true, in_doubt};
  };
  const bool from_broker = !code.empty();
  if (ending != attempt::end::answered)
    return leave_node(budget::outage, ending == attempt::end::lost);
  if (status == 429 && code == "overloaded")
    return leave_node(budget::capacity, false);
  if (status == 429)
    return {.next = action::wait,
            .limit = budget::capacity,
            .in_doubt = !from_broker};
  if (status == 503)
    return leave_node(budget::election, code != "keys_unavailable");
  // A full node still serves pops and acks, and a full leader is about to hand
  // over.
  if (status == 507 && from_broker)
    return {.next = action::move, .limit = budget::election};
  if (status == 408 && from_broker)
    return leave_node(budget::outage, false);
  if (status == 413 || (from_broker && status < 500))
    return {};
  return leave_node(budget::outage, true);
}

health health_of(bool timed_out, int status, bool from_broker) {
  // A node whose disk has stalled responds to probes, but to little else.
  if (timed_out || status == 503)
    return health::silent;
  // A token that may not read the route still shows that the node responds.
  return from_broker && (status == 200 || status == 401 || status == 403)
           ? health::healthy
           : health::unhealthy;
}

std::optional<milliseconds> stall_limit(std::string_view target,
                                        size_t body_bytes, unsigned stalls) {
  constexpr size_t body_bytes_max = 256U << 10U;
  constexpr std::array prefixes{"/api/v1/push",        "/api/v1/pop",
                                "/api/v1/ack",         "/api/v1/steps",
                                "/api/v1/transaction", "/api/v1/lease"};
  const bool is_prompt = target == "/api/v1/kv" || target == "/api/v1/timers" ||
                         target == "/api/v1/locks" ||
                         std::ranges::any_of(prefixes, [&](const char* prefix) {
                           return target.starts_with(prefix);
                         });
  if (!is_prompt || body_bytes > body_bytes_max || stalls >= 2)
    return std::nullopt;
  return milliseconds{4000U << stalls};
}

static bool reports_no_write(json_view body) {
  if (!body["success"].is_absent())
    return !body["success"].is_true();
  bool has_lost = body["ok"].text() == "false";
  for (auto result : body["results"].elements()) {
    if (result["applied"].is_true())
      return false;
    has_lost = has_lost || !result["applied"].is_absent();
  }
  return has_lost;
}

bool leaves_outcome_unknown(int status, std::string_view body, bool is_final,
                            milliseconds doubt) {
  // The broker may forget a stored result after ten minutes.
  if (doubt >= std::chrono::minutes{10})
    return true;
  if (is_final)
    return false;
  if (status < 300)
    return reports_no_write(is_json(body) ? json_view{body} : json_view{});
  // An invalid request is rejected at every attempt.
  return status != 400;
}

} // namespace queen::client::failover
