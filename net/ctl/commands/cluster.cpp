// Commands for cluster membership, actor inspection, server checks and backups.

#include "config/loopback.hpp"
#include "net/ctl/command_context.hpp"
#include "net/ctl/commands/format_level.hpp"
#include "net/ctl/server_checks.hpp"
#include "net/ctl/settings_file.hpp"

#include <fmt/format.h>

#include <charconv>
#include <filesystem>

#include <unistd.h>

namespace queen::ctl {

namespace {

constexpr int exit_problems_found = static_cast<int>(exit_code::usage_error);

int64_t parse_positive_integer(const std::string& text) {
  int64_t value = 0;
  auto end = text.data() + text.size();
  auto parsed = std::from_chars(text.data(), end, value);
  if (parsed.ec != std::errc{} || parsed.ptr != end || value < 1)
    throw command_error{
      exit_code::usage_error,
      fmt::format("expected a positive integer; got \"{}\"", text)};
  return value;
}

// -- members ------------------------------------------------------------------

const std::string membership_path = "/api/v1/system/raft/membership";

int show_members(command_context& ctx, const json_response& response) {
  if (!ctx.out.is_table()) {
    ctx.out.object(response.body, {}, response.text);
    return 0;
  }
  ctx.out.list(client::list_at(response.body, "membership.members"),
               {{"NODE", "nodeId", column::number},
                {"VOTES", "voter"},
                {"LIVE", "live"},
                {"BEHIND", "lag", column::number},
                {"RAFT", "raft"},
                {"HTTP", "http"}});
  return 0;
}

int list_members(command_context& ctx) {
  const auto response = ctx.get(membership_path);
  if (client::flag_at(response.body, "membership.changeInFlight"))
    ctx.out.warn("this list includes a change that is not committed and may "
                 "be undone; stop no node until this warning disappears");
  return show_members(ctx, response);
}

int cluster_status(command_context& ctx) {
  auto response = ctx.get("/api/v1/raft/members");
  ctx.out.list(client::list_at(response.body, "members"),
               {{"NODE", "nodeId", column::number},
                {"HOST", "hostname"},
                {"STATE", "state", column::state},
                {"ROLE", "role"},
                {"ANSWERS", "reachable", column::state},
                {"BEHIND", "lagEntries", column::number},
                {"CPU %", "host.cpuPct", column::number},
                {"MEMORY", "host.rssBytes", column::bytes},
                {"DISK %", "host.disk.usedPct", column::number},
                {"VERSION", "version"},
                {"UP", "uptimeSeconds", column::seconds, true},
                {"HTTP", "httpAddr", column::text, true}},
               response.text);
  warn_if_level_is_low(ctx);
  return 0;
}

int add_member(command_context& ctx) {
  json body{rapidjson::kObjectType};
  auto& allocator = body.GetAllocator();
  client::set(body, "id",
              json_value{parse_positive_integer(ctx.args.positional(0))},
              allocator);
  client::set(body, "raft", ctx.args.positional(1), allocator);
  client::set(body, "http", ctx.args.positional(2), allocator);
  const auto response = ctx.post(membership_path + "/learners", body);
  for (const auto& member :
       client::list_at(response.body, "membership.members").GetArray())
    if (client::text_at(member, "nodeId") == ctx.args.positional(0) &&
        client::text_at(member, "raft") != ctx.args.positional(1))
      ctx.out.warn(
        fmt::format("the leader's QUEEN_RAFT_PEERS lists node {} at {}, which "
                    "overrides the requested address; correct that setting on "
                    "every node, or add the node under a new id",
                    ctx.args.positional(0), client::text_at(member, "raft")));
  return show_members(ctx, response);
}

std::string node_ids_body(command_context& ctx, std::string_view name) {
  std::string out = fmt::format("{{\"{}\":[", name);
  for (auto& id : ctx.args.positionals())
    out += fmt::format("{}{}", out.back() == '[' ? "" : ",",
                       parse_positive_integer(id));
  return out + "]}";
}

int promote(command_context& ctx) {
  return show_members(
    ctx, ctx.post(membership_path + "/promote", node_ids_body(ctx, "ids")));
}

int set_voters(command_context& ctx) {
  ctx.confirm(
    fmt::format("Set the voters to {}; all other nodes become learners.",
                fmt::join(ctx.args.positionals(), ", ")));
  return show_members(ctx, ctx.send({"PUT", membership_path + "/voters",
                                     node_ids_body(ctx, "voters")}));
}

int remove_member(command_context& ctx) {
  auto id = parse_positive_integer(ctx.args.positional(0));
  ctx.confirm(fmt::format(
    "Remove node {} from the cluster. Its data remains on its disk.", id));
  return show_members(
    ctx, ctx.remove(fmt::format("{}/members/{}", membership_path, id)));
}

int set_format_level(command_context& ctx) {
  return raise_format(ctx, parse_positive_integer(ctx.args.positional(0)));
}

// -- actors -------------------------------------------------------------------

int list_actors(command_context& ctx) {
  client::query target{"/api/v1/admin/actors"};
  for (auto flag : {"kind", "tenant", "queue", "state", "after", "limit"})
    target.add(flag, ctx.args.text(flag));
  auto response = ctx.get(target);
  ctx.out.list(client::list_at(response.body, "actors"),
               {{"ID", "id"},
                {"KIND", "kind"},
                {"NAME", "name"},
                {"GROUP", "group", column::number},
                {"MAILBOX", "mailbox", column::number},
                {"STATE", "state", column::state},
                {"ACTIVE", "lastActiveAt", column::time}},
               response.text);
  if (auto next = client::text_at(response.body, "nextAfter"); !next.empty())
    ctx.out.note(
      fmt::format("more results available: use --after \"{}\"", next));
  return 0;
}

/// For nested responses that do not fit a table.
int print_document(command_context& ctx, const json_response& response) {
  if (ctx.out.is_table())
    ctx.out.json_text(response.body);
  else
    ctx.out.object(response.body, {}, response.text);
  return 0;
}

int show_actor(command_context& ctx) {
  return print_document(ctx, ctx.get(client::path({"/api/v1/admin/actors/",
                                                   ctx.args.positional(0)})));
}

int show_groups(command_context& ctx) {
  return print_document(ctx, ctx.get("/api/v1/admin/groups"));
}

int show_tree(command_context& ctx) {
  return print_document(ctx, ctx.get("/api/v1/admin/tree"));
}

int recent_transactions(command_context& ctx) {
  client::query target{"/api/v1/admin/transactions/recent"};
  auto response = ctx.get(target.add("verdict", ctx.args.text("verdict")));
  // The votes are nested, so a terminal gets the whole document by default.
  if (!ctx.out.is_table() || !ctx.out.is_format_explicit())
    return print_document(ctx, response);
  ctx.out.list(client::list_at(response.body, "transactions"),
               {{"AT", "at", column::time},
                {"REQUEST", "requestId"},
                {"VERDICT", "verdict"},
                {"REASON", "reason"},
                {"TOOK US", "tookUs", column::number},
                {"PARTICIPANTS", "participants", column::number},
                {"VOTES", "votes", column::data, true}});
  return 0;
}

int transfer_leadership(command_context& ctx) {
  auto response =
    ctx.post(client::path(
               {"/api/v1/admin/groups/", ctx.args.positional(0), "/transfer"}),
             fmt::format(R"({{"to":{}}})",
                         parse_positive_integer(ctx.args.positional(1))));
  ctx.out.outcome(fmt::format("node {} is now the leader of Raft group {}",
                              ctx.args.positional(1), ctx.args.positional(0)),
                  response.body);
  return 0;
}

int passivate(command_context& ctx) {
  auto response = ctx.post(client::path({"/api/v1/admin/actors/",
                                         ctx.args.positional(0), "/passivate"}),
                           "");
  ctx.out.outcome(fmt::format("passivated {}", ctx.args.positional(0)),
                  response.body);
  return 0;
}

// -- checks and backups -------------------------------------------------------

node_facts collect_node_facts(command_context& ctx,
                              const client::server& address) {
  node_facts facts;
  auto options = ctx.connect_options();
  options.servers = {address};
  client::client broker{options};
  auto fetch = [&](const char* target) -> client::response {
    client::request request{"GET", target};
    request.retried = false;
    request.patience = milliseconds{10000};
    return broker.call(std::move(request));
  };
  facts.server = address.text();
  facts.loopback = config::is_loopback_host(address.host);
  facts.tls = address.tls;
  auto health = fetch("/health");
  facts.connection_error = health.why;
  facts.health = client::read_json(health.body);
  if (health.status == 0)
    return facts;
  if (auto response = fetch("/api/v1/raft/members"); response.good())
    facts.members = client::read_json(response.body);
  if (auto response = fetch("/auth/me"); response.good())
    facts.identity = client::read_json(response.body);
  auto before = wall_clock();
  if (auto response = fetch("/api/v1/needs"); response.good())
    facts.alerts = client::read_json(response.body);
  if (facts.alerts)
    if (auto server_time =
          parse_iso8601(client::text_at(*facts.alerts, "checkedAt"))) {
      // A server time within the request's round trip counts as no skew.
      auto after = wall_clock();
      auto skew_us = *server_time < before  ? *server_time - before
                     : *server_time > after ? *server_time - after
                                            : 0;
      facts.clock_skew_s = static_cast<double>(skew_us) / 1e6;
    }
  return facts;
}

int check_server(command_context& ctx) {
  json rows{rapidjson::kArrayType};
  auto& allocator = rows.GetAllocator();
  bool has_errors = false;
  auto add = [&](const std::string& server,
                 const std::vector<check_result>& results) {
    constexpr std::string_view level_names[] = {"ok", "warning", "wrong"};
    for (auto& result : results) {
      json_value row{rapidjson::kObjectType};
      client::set(row, "state", level_names[static_cast<size_t>(result.level)],
                  allocator);
      client::set(row, "subject", result.subject, allocator);
      client::set(row, "what", result.message, allocator);
      client::set(row, "mend", result.suggestion, allocator);
      client::set(row, "server", server, allocator);
      rows.PushBack(row, allocator);
      has_errors = has_errors || result.level == check_result::severity::error;
    }
  };
  if (ctx.args.has("settings"))
    add(ctx.args.text("settings"),
        check_settings(read_bytes(ctx.args.text("settings")),
                       &check_with_broker));
  else if (ctx.args.enabled("offline"))
    throw command_error{exit_code::usage_error,
                        "--offline requires --settings"};
  if (!ctx.args.enabled("offline"))
    for (auto& address : ctx.connect_options().servers)
      add(address.text(), check_node(collect_node_facts(ctx, address)));
  const bool several_servers =
    !ctx.args.enabled("offline") && ctx.connect_options().servers.size() > 1;
  std::string current_server;
  if (!ctx.out.is_table())
    ctx.out.list(rows, {});
  else
    for (auto& row : rows.GetArray()) {
      if (auto server = client::text_at(row, "server");
          several_servers && server != current_server) {
        current_server = server;
        ctx.out.line(server + ":");
      }
      ctx.out.heading(client::text_at(row, "state"),
                      fmt::format(" {}: {}", client::text_at(row, "subject"),
                                  client::text_at(row, "what")));
      if (auto advice = client::text_at(row, "mend"); !advice.empty())
        ctx.out.line("        " + advice);
    }
  if (has_errors && !ctx.out.is_table())
    ctx.out.note("problems found: see the rows with state \"wrong\"");
  return has_errors ? exit_problems_found : 0;
}

int backup(command_context& ctx) {
  std::filesystem::path directory{ctx.args.positional(0)};
  if (directory.is_relative()) {
    if (!config::is_loopback_host(ctx.connect_options().servers.front().host))
      throw command_error{exit_code::usage_error,
                          "the backup is written on the node's machine; "
                          "specify an absolute path"};
    directory = std::filesystem::absolute(directory).lexically_normal();
  }
  ctx.out.note(
    fmt::format("writing a backup to {} on the node", directory.string()));
  client::request request{"POST", "/api/v1/admin/backups",
                          "{\"to\":" + client::quoted(directory.string()) +
                            "}"};
  request.patience = std::chrono::hours{24};
  auto response = ctx.send(std::move(request));
  if (auto warning = client::text_at(response.body, "warning");
      !warning.empty())
    ctx.out.warn(warning);
  ctx.out.object(response.body,
                 {{"Folder", "to"},
                  {"Node", "node"},
                  {"Size", "bytes", column::bytes},
                  {"Took ms", "tookMs"}},
                 response.text);
  return 0;
}

/// Delegates to `queend --restore`, because queenctl does not link the storage
/// code.
int restore(command_context& ctx) {
  auto directory = ctx.args.text("dir");
  if (directory.empty())
    throw command_error{exit_code::usage_error,
                        "--dir is required: the new data directory, which must "
                        "be empty or not exist"};
  auto program = broker_program();
  ctx.out.flush();
  ::setenv("QUEEN_RAFT_DIR", directory.c_str(),
           1); // this process becomes queend
  std::vector<std::string> words{program, "--restore", ctx.args.positional(0)};
  for (const std::string flag :
       {"until", "before-entry", "cluster", "versions-above"})
    if (ctx.args.has(flag))
      words.push_back("--" + flag + "=" + ctx.args.text(flag));
  std::vector<char*> arguments(words.size() + 1);
  for (size_t i = 0; i < words.size(); ++i)
    arguments[i] = words[i].data();
  ::execvp(program.c_str(), arguments.data());
  throw command_error{exit_code::failure,
                      "restore requires queend, which was not found next to "
                      "queenctl or in $PATH"};
}

} // namespace

std::vector<command> cluster_commands() {
  const flag yes{"yes", flag_type::none, "Skip the confirmation prompt"};
  return {
    {.name = "cluster", .help = "Manage cluster membership"},
    {.name = "cluster status",
     .help = "Show the status of each node",
     .run = &cluster_status,
     .any_level = true},
    {.name = "cluster members",
     .help = "List cluster members",
     .aliases = "ls list",
     .run = &list_members,
     .any_level = true},
    {.name = "cluster add",
     .help = "Add a node as a learner; promote it once it has caught up",
     .arguments = "<id> <raft> <http>",
     .run = &add_member,
     .details = "queenctl cluster add 4 queen-4:7400 queen-4:6632",
     .any_level = true},
    {.name = "cluster promote",
     .help = "Promote learners to voters",
     .arguments = "<id> [id...]",
     .run = &promote,
     .any_level = true},
    {.name = "cluster voters",
     .help = "Set the voters; all other nodes become learners",
     .arguments = "<id> [id...]",
     .flags = {yes},
     .run = &set_voters,
     .any_level = true},
    {.name = "cluster remove",
     .help = "Remove a node from the cluster",
     .arguments = "<id>",
     .aliases = "rm",
     .flags = {yes},
     .run = &remove_member,
     .any_level = true},
    {.name = "cluster format",
     .help = "Raise the format level after every node has been upgraded",
     .arguments = "<level>",
     .flags = {yes,
               {"dry-run", flag_type::none,
                "List the workers that the raise would stop"}},
     .run = &set_format_level,
     .details = "The raise is irreversible: no node can be downgraded to a "
                "release without that level. At level 11, workers with an SDK "
                "older than 0.12.0 get no more messages. The command lists "
                "those that have popped in the last ten minutes.",
     .any_level = true},
    {.name = "actors",
     .help = "Inspect the actors of a node",
     .aliases = "actor"},
    {.name = "actors list",
     .help = "List live actors",
     .aliases = "ls",
     .flags = {{"kind", flag_type::text,
                "Filter by kind, such as partition or lease"},
               {"tenant", flag_type::text, "Filter by tenant"},
               {"queue", flag_type::queue, "Filter by queue"},
               {"state", flag_type::text, "Filter by state"},
               {"limit", flag_type::number, "Maximum number of results"},
               {"after", flag_type::text,
                "Pagination cursor from the previous page"}},
     .run = &list_actors,
     .any_level = true},
    {.name = "actors show",
     .help = "Show the full state of an actor",
     .arguments = "<id>",
     .aliases = "get describe",
     .run = &show_actor,
     .any_level = true},
    {.name = "actors tree",
     .help = "Show the supervision tree",
     .run = &show_tree,
     .any_level = true},
    {.name = "actors groups",
     .help = "Show the Raft groups",
     .run = &show_groups,
     .any_level = true},
    {.name = "actors transactions",
     .help = "Show recent aborted and slow transactions with their votes",
     .flags = {{"verdict", flag_type::text, "Filter by verdict"}},
     .run = &recent_transactions,
     .any_level = true},
    {.name = "actors transfer",
     .help = "Transfer leadership of a Raft group to another node",
     .arguments = "<group> <node>",
     .run = &transfer_leadership,
     .any_level = true},
    {.name = "actors passivate",
     .help = "Unload an idle actor from memory",
     .arguments = "<id>",
     .run = &passivate,
     .any_level = true},
    {.name = "server", .help = "Run health and configuration checks"},
    {.name = "server check",
     .help =
       "Check settings, disk, clock, peers and versions, and suggest fixes",
     .flags = {{"settings", flag_type::file,
                "Also validate this settings file"},
               {"offline", flag_type::none,
                "Check only --settings; do not contact a node"}},
     .run = &check_server,
     .details = "Exits with 1 if a check fails.",
     .any_level = true},
    {.name = "backup",
     .help = "Write an online backup to a directory on the node's machine",
     .arguments = "<folder>",
     .run = &backup,
     .any_level = true},
    {.name = "restore",
     .help = "Restore a backup or an archive into a new data directory; run it "
             "on the node's "
             "machine",
     .arguments = "<folder>",
     .flags = {{"dir", flag_type::directory, "Data directory to create"},
               {"until", flag_type::time, "Restore an archive up to this time"},
               {"before-entry", flag_type::text,
                "Restore an archive up to just before [GROUP:]INDEX"},
               {"cluster", flag_type::text,
                "The archive's cluster, as ID or ID/TIMELINE"},
               {"versions-above", flag_type::text,
                "Continue key versions and lock tokens above this one"}},
     .run = &restore,
     .any_level = true},
  };
}

} // namespace queen::ctl
