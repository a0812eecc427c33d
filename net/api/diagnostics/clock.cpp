#include "net/api/diagnostics/clock.hpp"

#include "config/json/json_writer.hpp"
#include "net/api/fields.hpp"
#include "net/api/route.hpp"

namespace queen::net {

parsed<clock_step> parse_clock_step(const request_context& request) {
  auto body = TRY(read_body(request));
  fields in{body, {}};
  clock_step out;
  auto advance_ms =
    in.optional_integer("advanceMs", 0, seconds_max * 1000, "milliseconds");
  out.to_next = in.optional_boolean("toNext").value_or(false);
  out.advance_us = advance_ms.value_or(0) * 1000;
  if (!in.failed() && advance_ms.has_value() == out.to_next)
    in.fail("either advanceMs or toNext=true is required");
  TRY(in.status());
  return out;
}

http_response render_clock(const clock_state& state) {
  json_writer out;
  out.begin_object()
    .time("now", state.now)
    .number("advancedMs", static_cast<uint64_t>(state.advanced_us / 1000))
    .key("next");
  if (state.next)
    out.begin_object()
      .text("kind", state.next->kind)
      .time("at", state.next->at)
      .end_object();
  else
    out.null();
  out.end_object();
  return {200, out.take(), {}};
}

namespace {

constexpr route clock_routes[] = {
  {"POST",
   "/api/v1/admin/clock",
   access_level::cluster,
   scope_rule::denied,
   handler<&parse_clock_step>,
   {.id = "moveClock",
    .summary = "Advances the clock of a broker with QUEEN_CLOCK=manual",
    .body = R"({
     advanceMs?: 0.. | null "required unless toNext is true"
     toNext?: bool | null "advances to the next scheduled event"})",
    .responses = R"(200: {
     now: time "the broker's new time"
     advancedMs: int
     next: {kind: text "the kind of deadline", at: time "when it is due"} |
       null "the following deadline"})"}},
};

} // namespace

resource clock_resource() {
  return {clock_routes};
}

} // namespace queen::net
