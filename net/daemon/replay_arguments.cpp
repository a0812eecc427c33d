#include "net/daemon/replay_arguments.hpp"

#include "config/time_input.hpp"

#include <absl/strings/numbers.h>
#include <fmt/format.h>

#include <set>

namespace queen::net {

namespace {

std::optional<actors::entry_id> parse_entry_id(const std::string& text) {
  actors::entry_id out;
  const auto colon = text.find(':');
  const bool has_group = colon != std::string::npos;
  if ((has_group && !absl::SimpleAtoi(text.substr(0, colon), &out.group)) ||
      !absl::SimpleAtoi(text.substr(has_group ? colon + 1 : 0), &out.index))
    return std::nullopt;
  return out;
}

result<void> set_replay_option(replay_arguments& out, const std::string& name,
                               const std::string& value, domain::time_us now) {
  const auto require = [&](bool is_valid, const char* form) -> result<void> {
    if (is_valid)
      return {};
    return error{errc::bad_request,
                 fmt::format("{} \"{}\": must be {}", name, value, form)};
  };
  const bool is_history = out.mode == replay_mode::history;
  if (name == "--until" || (is_history && name == "--from")) {
    auto& time = name == "--until" ? out.query.until : out.query.from;
    if (const auto position = time_input::parse_time_position(value, now))
      time = position->timestamp;
    return require(time > 0, "a time with a zone, like 2027-01-04T09:12:44Z, a "
                             "date, \"5m ago\" or a Unix time in seconds");
  }
  if (name == (is_history ? "--after-entry" : "--before-entry")) {
    const auto entry = parse_entry_id(value);
    out.omits_group |= !value.contains(':');
    if (entry && is_history)
      out.query.after.push_back(*entry);
    else
      out.before = entry;
    return require(entry.has_value(), "INDEX or GROUP:INDEX");
  }
  if (out.mode == replay_mode::restore && name == "--versions-above") {
    // Versions must stay exact as JSON numbers, which end at 2^53.
    constexpr uint64_t version_limit = 7'000'000'000'000'000;
    return require(absl::SimpleAtoi(value, &out.versions_above) &&
                     out.versions_above < version_limit,
                   "a key version or lock token below 7000000000000000");
  }
  if (name == "--cluster") {
    out.cluster = value;
    return require(!value.empty(), "a cluster's id");
  }
  if (is_history && name == "--entity") {
    out.query.entity = value;
    return require(!value.empty(), "a name");
  }
  if (is_history && name == "--tenant") {
    out.query.tenant = domain::parse_uuid(value);
    return require(out.query.tenant.has_value(), "a UUID");
  }
  return error{errc::bad_request,
               "unknown option " + name + " (see queend --help)"};
}

} // namespace

result<replay_arguments>
parse_replay_arguments(const std::vector<std::string>& arguments,
                       domain::time_us now) {
  replay_arguments out;
  if (arguments[0] != "--restore")
    out.mode =
      arguments[0] == "--fork" ? replay_mode::fork : replay_mode::history;
  out.source = arguments[1];
  std::set<std::string> given;
  for (size_t i = 2; i < arguments.size(); ++i) {
    if (out.mode == replay_mode::history && arguments[i] == "--no-values") {
      out.query.has_values = false;
      continue;
    }
    const auto equals = arguments[i].find('=');
    const auto name = arguments[i].substr(0, equals);
    std::string value;
    if (equals != std::string::npos)
      value = arguments[i].substr(equals + 1);
    else if (i + 1 < arguments.size())
      value = arguments[++i];
    if (!given.insert(name).second && name != "--after-entry")
      return error{errc::bad_request, name + " is given twice"};
    TRY(set_replay_option(out, name, value, now));
  }
  const auto& query = out.query;
  if (out.before && query.until)
    return error{errc::bad_request, "give either --until or --before-entry"};
  if (query.from && !query.after.empty())
    return error{errc::bad_request, "give either --from or --after-entry"};
  if (query.until && query.from > query.until)
    return error{errc::bad_request, "--until is before --from"};
  return out;
}

} // namespace queen::net
