#include "net/ctl/resubmit/timer_queries.hpp"

#include "net/ctl/resubmit/requests.hpp"
#include "net/sdk/cpp/src/wire.hpp"

namespace queen::ctl::resubmit {

using client::json_view;

std::string timer_target(const change& timer) {
  return fmt::format("/api/v1/timers/{}/{}",
                     client::percent_encode(timer["queue"].string()),
                     client::percent_encode(timer["timerKey"].string()));
}

time_us read_cluster_clock(command_context& ctx) {
  const auto target = fmt::format("/api/v1/kv/{}/clock", progress_namespace);
  ctx.check_response(
    ctx.server().call({"PUT", target, R"({"value":0,"forever":true})"}));
  const auto stored = ctx.get(target);
  const auto now = parse_iso8601(json_view{stored.text}["updatedAt"].string());
  if (!now)
    throw command_error{exit_code::failure,
                        "cannot read the cluster clock: " + stored.text};
  return *now;
}

int64_t remaining_ms(const change& timer, time_us now) {
  const auto due = parse_iso8601(timer["deliverAt"].string());
  if (!due)
    throw command_error{exit_code::usage_error,
                        "entry " + timer.entry + " has an invalid deliverAt"};
  return (*due - now + 999) / 1000;
}

bool is_pending(command_context& ctx, const change& timer) {
  const auto response = ctx.get(timer_target(timer));
  const json_view stored{response.text};
  if (!stored["found"].is_true())
    return false;
  if (timer["run"].is_null())
    return stored["messageId"].string() == timer["id"].string();
  return stored["createdAt"].string() == timer["createdAt"].string() &&
         parse_iso8601(stored["deliverAt"].string()) <=
           parse_iso8601(timer["deliverAt"].string());
}

bool is_key_in_use(command_context& ctx, const change& timer) {
  return json_view{ctx.get(timer_target(timer)).text}["found"].is_true();
}

} // namespace queen::ctl::resubmit
