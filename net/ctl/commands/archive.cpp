// `queenctl archive`. Except for `base` and `resubmit`, these commands read
// this machine's disk and need no running broker.

#include "config/json/json_writer.hpp"
#include "net/ctl/command.hpp"
#include "net/ctl/command_context.hpp"
#include "net/ctl/resubmit/resubmit_command.hpp"
#include "net/ctl/terminal_text.hpp"
#include "net/sdk/cpp/json_text.hpp"
#include "persistence/archive/archive_reader.hpp"
#include "persistence/disk/posix_reader.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace queen::ctl {

namespace {

using persistence::archive_catalog;

const columns archive_columns{{"CLUSTER", "cluster"}, {"GROUP", "group"},
                              {"KIND", "kind"},       {"FIRST", "first"},
                              {"LAST", "last"},       {"FROM", "from"},
                              {"UNTIL", "until"},     {"BASE", "base"}};

template <class Value>
Value archive_value(result<Value> outcome) {
  if (!outcome)
    throw command_error{exit_code::usage_error, outcome.reason().detail};
  return *std::move(outcome);
}

std::vector<archive_catalog> open_catalogs(command_context& ctx,
                                           persistence::disk& disk) {
  const auto root = ctx.args.positional(0);
  auto clusters = archive_value(persistence::archived_clusters(disk, root));
  if (clusters.empty() || ctx.args.has("cluster"))
    clusters = {ctx.args.text("cluster")};
  std::vector<archive_catalog> out;
  for (const auto& cluster : clusters)
    for (auto& timeline : archive_value(archive_catalog::open_timelines(
           disk, root, cluster,
           [&ctx](const std::string& message) { ctx.out.warn(message); })))
      out.push_back(std::move(timeline));
  return out;
}

void write_archive_rows(json_writer& out, const archive_catalog& catalog,
                        uint32_t group) {
  const auto begin_row = [&](std::string_view kind, uint64_t first,
                             uint64_t last) -> json_writer& {
    return out.begin_object()
      .text("cluster", catalog.name())
      .number("group", group)
      .text("kind", kind)
      .number("first", first)
      .number("last", last)
      .time("from", catalog.stamp_of(group, first).value_or(0))
      .time("until", catalog.stamp_of(group, last).value_or(0));
  };
  for (const auto& base : catalog.bases) {
    const auto index = base.manifest.groups[group].index;
    begin_row(base.has_all_files ? "base" : "partial", index, index)
      .text("base", base.path.substr(base.path.rfind('/') + 1))
      .end_object();
  }
  const auto ranges = catalog.ranges(group);
  for (size_t i = 0; i < ranges.size(); ++i) {
    begin_row("restorable", ranges[i].first, ranges[i].last).end_object();
    const auto next =
      i + 1 < ranges.size() ? ranges[i + 1].first : catalog.last_index(group);
    if (ranges[i].last < next)
      begin_row("gap", ranges[i].last + 1, next).end_object();
  }
}

int list_archive(command_context& ctx) {
  persistence::posix_reader disk;
  json_writer rows;
  rows.begin_array();
  for (const auto& catalog : open_catalogs(ctx, disk)) {
    if (catalog.bases.empty())
      ctx.out.warn("cluster " + catalog.name() + " has no complete base");
    for (uint32_t group = 0; group < catalog.groups(); ++group)
      write_archive_rows(rows, catalog, group);
  }
  const auto text = rows.end_array().take();
  const auto parsed = client::read_json(text);
  if (!parsed)
    throw command_error{exit_code::failure, "a base's name is not UTF-8"};
  ctx.out.list(*parsed, archive_columns, text);
  return 0;
}

/// A bucket expires a former cluster's last base before its last log files.
bool has_expired(const archive_catalog& catalog,
                 const std::vector<archive_catalog>& all) {
  if (!catalog.bases.empty() || catalog.corrupt_manifests != 0)
    return false;
  const auto end = persistence::last_archived_stamp(
    *catalog.storage, catalog.root, catalog.cluster);
  // A cluster that ran at the same time is not its successor.
  return end != 0 &&
         std::any_of(all.begin(), all.end(), [&](const auto& other) {
           return !other.bases.empty() &&
                  std::all_of(other.bases.begin(), other.bases.end(),
                              [&](const auto& base) {
                                return parse_iso8601(base.manifest.created_at) >
                                       end;
                              });
         });
}

int request_archive_base(command_context& ctx) {
  const auto response =
    ctx.post("/api/v1/admin/archive/base", std::string{"{}"});
  ctx.out.outcome(fmt::format("node {} takes a base",
                              client::number_at(response.body, "node", 0)),
                  response.body);
  return 0;
}

int verify_archive_files(command_context& ctx) {
  persistence::posix_reader disk;
  size_t problems = 0;
  const auto catalogs = open_catalogs(ctx, disk);
  std::set<std::string> clusters;
  for (const auto& catalog : catalogs) {
    if (!clusters.insert(catalog.cluster).second) {
      ctx.out.warn("conflict: cluster " + catalog.cluster +
                   " has several timelines; `queenctl archive list` shows "
                   "their names for --cluster");
      ++problems;
    }
    if (has_expired(catalog, catalogs))
      ctx.out.warn("cluster " + catalog.cluster +
                   " has no base left, and a later cluster has one");
    else
      problems += archive_value(persistence::verify_archive(catalog));
  }
  const auto root = ctx.args.positional(0);
  if (problems != 0)
    throw command_error{exit_code::failure,
                        root + " has " +
                          pluralize(std::to_string(problems), "problem")};
  ctx.out.outcome(root + " is intact: no corruption, gap or conflict",
                  client::read_json(R"({"intact":true})").value());
  return 0;
}

std::string history_item_text(const std::string& list, client::json_view item) {
  std::string out;
  const auto add = [&](std::string_view prefix, std::string_view name) {
    if (!item[name].is_absent())
      out.append(prefix).append(item[name].string());
  };
  for (const auto* name : {"kind", "action", "outcome", "ns", "queue"})
    add(" ", name);
  add("/", "key");
  add("/", "partition");
  add(" #", "offset");
  add(" ", "timerKey");
  add(" due ", "deliverAt");
  add(" group ", "consumerGroup");
  add(" from ", "from");
  add(" to ", "to");
  add(": ", "text");
  add(": ", "error");
  if (!item["data"].is_absent())
    out.append(" ").append(item["data"].text());
  if (const auto before = item["before"], after = item["after"];
      !before.is_absent() || !after.is_absent())
    out +=
      fmt::format(" {} -> {}", before.is_absent() ? "(absent)" : before.text(),
                  after.is_absent() ? "(absent)" : after.text());
  for (const auto* mark : {"deleted", "uncertain"})
    if (item[mark].is_true())
      out += fmt::format(" ({})", mark);
  return fmt::format("  {:<6}{}", list, out);
}

int show_archive_history(command_context& ctx) {
  const auto name = ctx.args.positional(0);
  line_reader input{name.empty() ? "-" : name};
  bool is_complete = false;
  for (std::string text; input.next(text);) {
    const auto line =
      client::is_json(text) ? client::json_view{text} : client::json_view{};
    is_complete = line["end"].is_array();
    if (is_complete)
      continue;
    if (!line["entry"].integer())
      throw command_error{
        exit_code::usage_error,
        fmt::format("line {} is not from queend --history", input.number())};
    ctx.out.line(
      fmt::format("{}  entry {}:{}{}", line["at"].string(),
                  line["group"].text(), line["entry"].text(),
                  line["who"].is_null() ? "" : "  by " + line["who"].string()));
    for (const auto& [list, items] : line.members())
      if (items.is_array())
        for (const auto& item : items.elements())
          ctx.out.line(history_item_text(list, item));
  }
  if (!is_complete)
    throw command_error{exit_code::failure,
                        "the history is incomplete: it has no end line"};
  return 0;
}

} // namespace

std::vector<command> archive_commands() {
  const flag cluster{"cluster", flag_type::text,
                     "Only this cluster, as ID or ID/TIMELINE"};
  return {
    {.name = "archive",
     .help = "Request a base, or read a local copy of an archive"},
    {.name = "archive base",
     .help = "Make an archiving node take a base now",
     .run = &request_archive_base,
     .details = "Use it after changing or emptying the bucket. It returns "
                "before the base is written. The node raises the alert "
                "`archive` until that base is shipped.",
     .any_level = true},
    {.name = "archive list",
     .help = "List the clusters, bases, restorable ranges and gaps",
     .arguments = "<folder>",
     .aliases = "ls",
     .flags = {cluster},
     .run = &list_archive,
     .any_level = true},
    {.name = "archive verify",
     .help = "Check every base and log file",
     .arguments = "<folder>",
     .flags = {cluster},
     .run = &verify_archive_files,
     .details = "Corruption, a gap or a conflict gives exit code 2.",
     .any_level = true},
    {.name = "archive history",
     .help = "Show the output of queend --history as text",
     .arguments = "[file]",
     .run = &show_archive_history,
     .details =
       "queend --history ./archive --entity ada | queenctl archive history",
     .any_level = true},
    {.name = "archive resubmit",
     .help = "Repeat the writes of clients that a restore has undone",
     .arguments = "<file>",
     .flags = {{"dry-run", flag_type::none,
                "Count the messages, and write nothing"},
               {"tenant", flag_type::text,
                "Only this tenant, which must be that of the token"},
               {.name = "restored",
                .type = flag_type::text,
                .help = "The last restored entry of a group, as GROUP:INDEX",
                .repeatable = true},
               {"mistake", flag_type::text,
                "The entry that the file may omit, as GROUP:INDEX"},
               {.name = "skip-queue",
                .type = flag_type::queue,
                .help = "Push no messages and set no timers in this queue",
                .repeatable = true},
               {"push-rest", flag_type::none,
                "Confirm that no worker repeats the other queues' pushes"},
               {.name = "cancellations",
                .type = flag_type::text,
                .help = "Whether to repeat or report cancellations",
                .choices = "repeat report"},
               {"held-timers", flag_type::none,
                "Only list the timers to check before their release"}},
     .run = &resubmit::run_command,
     .details =
       "The file is the output of queend --history. Changes that cannot be "
       "repeated exactly are printed as JSON lines, and give exit code 2. A "
       "second run continues where the first stopped."},
  };
}

} // namespace queen::ctl
