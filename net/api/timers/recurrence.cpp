#include "net/api/timers/recurrence.hpp"

#include "actors/domain/cron.hpp"
#include "net/api/request_context.hpp"
#include "net/api/times.hpp"

namespace queen::net {

namespace {

constexpr int64_t every_ms_min = 1000;
constexpr int64_t every_ms_max = int64_t{10} * 365 * 86400 * 1000;
// Longer than any cron expression or time zone name.
constexpr size_t cron_bytes_max = 1024;

class recurrence_reader {
public:
  explicit recurrence_reader(json_value timer) : timer_(timer) {}

  parsed_recurrence read() {
    if (!has("every") && !has("cron") && !has("timeZone") && !has("until") &&
        !has("count") && !has("catchUp"))
      return {};
    domain::recurrence rule;
    rule.every_us =
      number("every", every_ms_min, every_ms_max, "milliseconds") * 1000;
    rule.cron = text("cron");
    rule.time_zone = text("timeZone");
    rule.until = time("until");
    rule.count = static_cast<uint32_t>(number("count", 1, UINT32_MAX, ""));
    auto catch_up = text("catchUp");
    rule.catches_up = catch_up == "all";
    rule.skips_missed = catch_up == "none";
    if (!catch_up.empty() && !rule.catches_up && !rule.skips_missed &&
        catch_up != "one")
      reject("catchUp", "must be one, all or none");
    if (has("cron"))
      if (auto line = domain::cron_line::parse(rule.cron); !line)
        reject("cron", line.reason().detail);
    bool recurs = has("every") || has("cron");
    if (has("every") && has("cron"))
      reject("every", "and cron are mutually exclusive");
    if (has("timeZone") && !has("cron"))
      reject("timeZone", "is for cron only");
    for (auto name : {"until", "count", "catchUp"})
      if (has(name) && !recurs)
        reject(name, "is for timers with every or cron");
    if (recurs)
      out_.rule = std::move(rule);
    return std::move(out_);
  }

private:
  bool has(std::string_view name) const {
    return timer_.present(name).has_value();
  }
  void reject(std::string_view member, std::string problem) {
    if (!out_.problem.empty())
      return;
    out_.member = member;
    out_.problem = std::move(problem);
  }
  int64_t number(std::string_view name, int64_t min, int64_t max,
                 std::string_view unit) {
    auto value = timer_.present(name);
    auto integer = value ? value->integer() : std::nullopt;
    if (value && (!integer || *integer < min || *integer > max))
      reject(name, integer_range_message(min, max, unit));
    return integer.value_or(0);
  }
  std::string text(std::string_view name) {
    auto value = timer_.present(name);
    auto text = value ? value->text() : std::nullopt;
    if (value && (!text || text->empty() || text->size() > cron_bytes_max))
      reject(name, "must be a non-empty string of at most 1024 bytes");
    return text.value_or("");
  }
  domain::time_us time(std::string_view name) {
    auto value = timer_.present(name);
    if (!value)
      return 0;
    parsed_time parsed_time{
      0, "must be an ISO 8601 time or milliseconds since 1970"};
    if (auto text = value->text())
      parsed_time = read_time(*text);
    else if (auto number = value->integer())
      parsed_time = read_milliseconds(*number);
    if (!parsed_time.problem.empty())
      reject(name, parsed_time.problem);
    return parsed_time.at;
  }

  json_value timer_;
  parsed_recurrence out_;
};

} // namespace

parsed_recurrence read_recurrence(json_value timer) {
  return recurrence_reader{timer}.read();
}

void write_recurrence(json_writer& out,
                      const std::optional<domain::timer_runs>& runs) {
  auto rule = runs ? runs->rule : domain::recurrence{};
  out.key("every");
  if (rule.every_us != 0)
    out.number(static_cast<uint64_t>(rule.every_us / 1000));
  else
    out.null();
  auto zone =
    rule.cron.empty() || !rule.time_zone.empty() ? rule.time_zone : "UTC";
  out.text_or_null("cron", rule.cron)
    .text_or_null("timeZone", zone)
    .time("until", rule.until)
    .key("count");
  if (rule.count != 0)
    out.number(rule.count);
  else
    out.null();
  out
    .text_or_null("catchUp", !runs               ? ""
                             : rule.catches_up   ? "all"
                             : rule.skips_missed ? "none"
                                                 : "one")
    .number("run", runs ? runs->run : 1);
}

} // namespace queen::net
