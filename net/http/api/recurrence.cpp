#include "net/http/api/recurrence.hpp"

#include "actors/domain/cron.hpp"
#include "net/http/api/call.hpp"
#include "net/http/json/times.hpp"

namespace queen::net {

namespace {

constexpr int64_t every_ms_min = 1000;
constexpr int64_t every_ms_max = int64_t{10} * 365 * 86400 * 1000;
// Longer than any cron line or name of a zone.
constexpr size_t text_bytes_max = 1024;

class recurrence_reader {
public:
  explicit recurrence_reader(json_value timer) : timer_(timer) {}

  given_recurrence read() {
    domain::recurrence how;
    how.every_us =
      number("every", every_ms_min, every_ms_max, "milliseconds") * 1000;
    how.cron = text("cron");
    how.time_zone = text("timeZone");
    how.until = time("until");
    how.count = static_cast<uint32_t>(number("count", 1, UINT32_MAX, ""));
    auto catch_up = text("catchUp");
    how.catches_up = catch_up == "all";
    how.skips_missed = catch_up == "none";
    if (!catch_up.empty() && !how.catches_up && !how.skips_missed &&
        catch_up != "one")
      refuse("catchUp", "must be one, all or none");
    if (there("cron"))
      if (auto line = domain::cron_line::parse(how.cron); !line)
        refuse("cron", line.reason().detail);
    bool recurs = there("every") || there("cron");
    if (there("every") && there("cron"))
      refuse("every", "and cron exclude each other");
    if (there("timeZone") && !there("cron"))
      refuse("timeZone", "is for cron only");
    for (auto name : {"until", "count", "catchUp"})
      if (there(name) && !recurs)
        refuse(name, "is for timers with every or cron");
    if (recurs)
      out_.how = std::move(how);
    return std::move(out_);
  }

private:
  bool there(std::string_view name) const {
    return timer_.present(name).has_value();
  }
  void refuse(std::string_view member, std::string problem) {
    if (!out_.problem.empty())
      return;
    out_.member = member;
    out_.problem = std::move(problem);
  }
  int64_t number(std::string_view name, int64_t least, int64_t most,
                 std::string_view unit) {
    auto value = timer_.present(name);
    auto whole = value ? value->integer() : std::nullopt;
    if (value && (!whole || *whole < least || *whole > most))
      refuse(name, wanted_number(least, most, unit));
    return whole.value_or(0);
  }
  std::string text(std::string_view name) {
    auto value = timer_.present(name);
    auto text = value ? value->text() : std::nullopt;
    if (value && (!text || text->empty() || text->size() > text_bytes_max))
      refuse(name, "must be a text of at most 1024 bytes that is not empty");
    return text.value_or("");
  }
  domain::time_us time(std::string_view name) {
    auto value = timer_.present(name);
    if (!value)
      return 0;
    given_time given{0, "must be an ISO 8601 time or milliseconds since 1970"};
    if (auto text = value->text())
      given = read_time(*text);
    else if (auto number = value->integer())
      given = read_milliseconds(*number);
    if (!given.problem.empty())
      refuse(name, given.problem);
    return given.at;
  }

  json_value timer_;
  given_recurrence out_;
};

} // namespace

given_recurrence read_recurrence(json_value timer) {
  return recurrence_reader{timer}.read();
}

void write_runs(json_writer& out,
                const std::optional<domain::timer_runs>& runs) {
  auto how = runs ? runs->how : domain::recurrence{};
  out.key("every");
  if (how.every_us != 0)
    out.number(static_cast<uint64_t>(how.every_us / 1000));
  else
    out.null();
  auto zone =
    how.cron.empty() || !how.time_zone.empty() ? how.time_zone : "UTC";
  out.text_or_null("cron", how.cron)
    .text_or_null("timeZone", zone)
    .time("until", how.until)
    .key("count");
  if (how.count != 0)
    out.number(how.count);
  else
    out.null();
  out
    .text_or_null("catchUp", !runs              ? ""
                             : how.catches_up   ? "all"
                             : how.skips_missed ? "none"
                                                : "one")
    .number("run", runs ? runs->run : 1);
}

} // namespace queen::net
