// The `needs` and `events` commands: active problems and the audit log.

#include "net/ctl/command_context.hpp"
#include "net/ctl/suggested_command.hpp"
#include "net/ctl/terminal_text.hpp"

#include <fmt/format.h>

namespace queen::ctl {

namespace {

std::string age_suffix(const json_value& finding,
                       const std::string& checked_at) {
  const auto since = parse_iso8601(client::text_at(finding, "since"));
  const auto now = parse_iso8601(checked_at);
  if (!since || !now)
    return "";
  return ", for " + format_duration(static_cast<double>(*now - *since) / 1e6);
}

/// Without these, a pasted command could reach another cluster. A token is
/// never printed.
std::string connection_flags(const arguments& args) {
  std::string out;
  for (const char* name : {"server", "context", "config", "ca-cert"})
    if (args.has(name))
      out += fmt::format(" --{}={}", name, shell_quote(args.text(name)));
  return args.enabled("insecure") ? out + " --insecure" : out;
}

std::string command_of_action(const json_value& action,
                              std::string_view flags) {
  std::vector<std::string> words;
  for (auto& word : client::list_at(action, "command").GetArray())
    words.push_back(client::text_of(word));
  if (const auto own = client::text_at(action, "flag"); !own.empty())
    return command_line(words, fmt::format(" {}{}", shell_quote(own), flags));
  if (!words.empty())
    return command_line(words, flags);
  auto body = client::find(action, "body");
  return suggested_command(client::text_at(action, "method"),
                           client::text_at(action, "path"),
                           body ? client::write_json(*body) : "", flags);
}

void print_action(command_context& ctx, const json_value& action) {
  const auto flags = connection_flags(ctx.args);
  ctx.out.line(fmt::format("       {}:  {}", client::text_at(action, "text"),
                           command_of_action(action, flags)));
  if (!client::flag_at(action, "body.dryRun"))
    return;
  json storage;
  auto applied = client::copy(action, storage.GetAllocator());
  applied["body"].RemoveMember("dryRun");
  ctx.out.line("       Once the cause is fixed:  " +
               command_of_action(applied, flags));
}

void print_finding(command_context& ctx, const json_value& finding,
                   const std::string& checked_at) {
  // The other rules count runs, rows, timers or nodes.
  const bool counts_messages = client::find(finding, "group") ||
                               client::text_at(finding, "rule") == "unread";
  auto count = counts_messages ? client::number_at(finding, "count") : 0;
  ctx.out.heading(client::text_at(finding, "level"),
                  fmt::format("{}{}{}", client::text_at(finding, "title"),
                              age_suffix(finding, checked_at),
                              count > 0
                                ? fmt::format(", {:.0f} message{}", count,
                                              count == 1 ? "" : "s")
                                : ""));
  ctx.out.line("       " + client::text_at(finding, "why"));
  for (auto& action : client::list_at(finding, "actions").GetArray())
    print_action(ctx, action);
}

int list_findings(command_context& ctx) {
  auto response = ctx.get("/api/v1/needs");
  auto& findings = client::list_at(response.body, "needs");
  auto& missing = client::list_at(response.body, "nodesMissing");
  bool urgent = false;
  for (auto& finding : findings.GetArray())
    urgent = urgent || client::text_at(finding, "level") == "now";
  if (ctx.out.is_table()) {
    for (auto& finding : findings.GetArray())
      print_finding(ctx, finding, client::text_at(response.body, "checkedAt"));
    if (const auto total = client::number_at(response.body, "total");
        total > findings.Size())
      ctx.out.note(fmt::format("showing the {} most severe of {:.0f} problems",
                               findings.Size(), total));
    if (!client::flag_at(response.body, "complete"))
      ctx.out.note("some checks read only part of their data, so problems may "
                   "be missing and counts too low");
    if (findings.Empty() && missing.Empty())
      ctx.out.line("No problems found.");
    auto checks = client::text_at(response.body, "checks");
    std::string missing_nodes;
    for (auto& node : missing.GetArray())
      missing_nodes +=
        (missing_nodes.empty() ? "" : ", ") + client::text_of(node);
    ctx.out.line(
      missing_nodes.empty()
        ? fmt::format("Ran {} checks on all nodes.", checks)
        : fmt::format(
            "Ran {} checks; results are incomplete: {} did not respond.",
            checks, missing_nodes));
  } else if (ctx.out.format() == output_format::ndjson) {
    ctx.out.list(findings, {});
  } else {
    ctx.out.object(response.body, {}, response.text);
  }
  return urgent ? static_cast<int>(exit_code::usage_error) : 0;
}

int list_events(command_context& ctx) {
  client::query target{"/api/v1/events"};
  target.add("from", ctx.iso_time_flag("from"))
    .add("to", ctx.iso_time_flag("to"))
    .add("queue", ctx.args.text("queue"))
    .add("kind", ctx.args.text("kind"))
    .add("limit", ctx.args.text("limit"));
  auto response = ctx.get(target);
  ctx.out.list(client::list_at(response.body, "events"),
               {{"AT", "at", column::time},
                {"KIND", "kind"},
                {"WHO", "who"},
                {"QUEUE", "queue"},
                {"CG", "group"},
                {"NODE", "node"},
                {"WHAT", "text", column::prose}},
               response.text);
  // Only a note, because a newer broker may have more kinds.
  constexpr std::string_view kinds =
    "configured deleted moved subscribed paused resumed flow replayed purged "
    "fired members elected booted restarted repaired";
  if (auto kind = ctx.args.text("kind");
      !kind.empty() && !contains_word(kind, kinds) &&
      client::list_at(response.body, "events").Empty())
    ctx.out.note(
      fmt::format("unknown event kind \"{}\"; known kinds: {}", kind, kinds));
  return 0;
}

} // namespace

std::vector<command> diagnostic_commands() {
  return {
    {.name = "needs",
     .help = "List active problems and the commands that fix them",
     .run = &list_findings,
     .details = "Exits with 1 if a problem has level \"now\": messages are not "
                "being processed, or one more failure would stop the cluster.",
     .any_level = true},
    {.name = "events",
     .help = "List audit events, newest first",
     .flags = {{"from", flag_type::time, "Start of the time range"},
               {"to", flag_type::time, "End of the time range"},
               {"queue", flag_type::queue, "Filter by queue"},
               {"kind", flag_type::text,
                "Filter by kind, such as configured or moved"},
               {"limit", flag_type::number, "Maximum number of results",
                "100"}},
     .run = &list_events},
  };
}

} // namespace queen::ctl
