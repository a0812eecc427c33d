// Nodes, actors and backups.

#include "config/loopback.hpp"
#include "net/client/ctl/checks.hpp"
#include "net/client/ctl/job.hpp"
#include "net/client/ctl/settings_file.hpp"

#include <fmt/format.h>

#include <charconv>
#include <filesystem>

#include <unistd.h>

namespace queen::ctl {

namespace {

constexpr int mistake = static_cast<int>(exit_code::mistake);

int64_t whole_number(const std::string& text) {
  int64_t out = 0;
  auto end = text.data() + text.size();
  auto got = std::from_chars(text.data(), end, out);
  if (got.ec != std::errc{} || got.ptr != end || out < 1)
    throw stop{
      exit_code::mistake,
      fmt::format("A node's id is a number from 1, not \"{}\".", text)};
  return out;
}

// -- members ------------------------------------------------------------------

const std::string membership = "/api/v1/system/raft/membership";

int show_members(job& j, const reply& got) {
  if (!j.out.for_people()) {
    j.out.one(got.body, {}, got.text);
    return 0;
  }
  auto& here = client::list_at(got.body, "membership.members");
  if (!here.Empty()) {
    j.out.list(here, {{"NODE", "nodeId", column::number},
                      {"VOTES", "voter"},
                      {"LIVE", "live"},
                      {"BEHIND", "lag", column::number},
                      {"RAFT", "raft"},
                      {"HTTP", "http"}});
    return 0;
  }
  // A broker that tells of its raft groups only.
  json rows{rapidjson::kArrayType};
  auto& room = rows.GetAllocator();
  for (auto& group : client::list_at(got.body, "groups").GetArray())
    for (auto& each : client::list_at(group, "members").GetArray()) {
      auto row = client::copy(each, room);
      client::set(row, "group", client::text_at(group, "group"), room);
      rows.PushBack(row, room);
    }
  j.out.list(rows, {{"GROUP", "group", column::number},
                    {"NODE", "id", column::number},
                    {"VOTES", "voter"},
                    {"LIVE", "heard"},
                    {"BEHIND", "behind", column::number},
                    {"RAFT", "raft"},
                    {"HTTP", "http"}});
  return 0;
}

int members(job& j) {
  return show_members(j, j.get(membership));
}

int cluster_status(job& j) {
  auto got = j.get("/api/v1/raft/members");
  j.out.list(client::list_at(got.body, "members"),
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
             got.text);
  return 0;
}

int add_member(job& j) {
  json body{rapidjson::kObjectType};
  auto& room = body.GetAllocator();
  client::set(body, "id", json_value{whole_number(j.in.word(0))}, room);
  client::set(body, "raft", j.in.word(1), room);
  client::set(body, "http", j.in.word(2), room);
  return show_members(j, j.post(membership + "/learners", body));
}

std::string ids(job& j, std::string_view name) {
  std::string out = fmt::format("{{\"{}\":[", name);
  for (auto& each : j.in.words())
    out +=
      fmt::format("{}{}", out.back() == '[' ? "" : ",", whole_number(each));
  return out + "]}";
}

int promote(job& j) {
  return show_members(j, j.post(membership + "/promote", ids(j, "ids")));
}

int set_voters(job& j) {
  j.confirm(
    fmt::format("Only {} vote from then on; the others become learners.",
                fmt::join(j.in.words(), ", ")));
  return show_members(j,
                      j.ask({"PUT", membership + "/voters", ids(j, "voters")}));
}

int remove_member(job& j) {
  auto id = whole_number(j.in.word(0));
  j.confirm(
    fmt::format("Removes node {} from the cluster. Its data stays on its "
                "disk, and it stops taking part.",
                id));
  return show_members(j,
                      j.remove(fmt::format("{}/members/{}", membership, id)));
}

int raise_format(job& j) {
  auto level = j.in.word(0);
  j.note_server();
  auto got = j.post("/api/v1/admin/format",
                    fmt::format(R"({{"level":{}}})", whole_number(level)));
  j.out.outcome(fmt::format("the cluster writes format level {}", level),
                got.body);
  return 0;
}

// -- actors -------------------------------------------------------------------

int list_actors(job& j) {
  client::query target{"/api/v1/admin/actors"};
  for (auto flag : {"kind", "tenant", "queue", "state", "after", "limit"})
    target.add(flag, j.in.text(flag));
  auto got = j.get(target);
  j.out.list(client::list_at(got.body, "actors"),
             {{"ID", "id"},
              {"KIND", "kind"},
              {"NAME", "name"},
              {"GROUP", "group", column::number},
              {"MAILBOX", "mailbox", column::number},
              {"STATE", "state", column::state},
              {"ACTIVE", "lastActiveAt", column::time}},
             got.text);
  if (auto next = client::text_at(got.body, "nextAfter"); !next.empty())
    j.out.note(fmt::format("There are more: --after \"{}\"", next));
  return 0;
}

/// Their shape is for reading, not for columns.
int print_whole(job& j, const reply& got) {
  if (j.out.for_people())
    j.out.json_text(got.body);
  else
    j.out.one(got.body, {}, got.text);
  return 0;
}

int show_actor(job& j) {
  return print_whole(
    j, j.get(client::path({"/api/v1/admin/actors/", j.in.word(0)})));
}

int show_groups(job& j) {
  return print_whole(j, j.get("/api/v1/admin/groups"));
}

int show_tree(job& j) {
  return print_whole(j, j.get("/api/v1/admin/tree"));
}

int recent_transactions(job& j) {
  client::query target{"/api/v1/admin/transactions/recent"};
  return print_whole(j, j.get(target.add("verdict", j.in.text("verdict"))));
}

int transfer(job& j) {
  auto got =
    j.post(client::path({"/api/v1/admin/groups/", j.in.word(0), "/transfer"}),
           fmt::format(R"({{"to":{}}})", whole_number(j.in.word(1))));
  j.out.outcome(
    fmt::format("node {} leads group {}", j.in.word(1), j.in.word(0)),
    got.body);
  return 0;
}

int passivate(job& j) {
  auto got = j.post(
    client::path({"/api/v1/admin/actors/", j.in.word(0), "/passivate"}), "");
  j.out.outcome(fmt::format("passivated {}", j.in.word(0)), got.body);
  return 0;
}

// -- checks and backups -------------------------------------------------------

facts ask_about(job& j, const client::server& at) {
  facts out;
  auto how = j.connect_options();
  how.servers = {at};
  client::client to{how};
  auto ask = [&](const char* target) -> client::response {
    client::request what{"GET", target};
    what.retried = false;
    what.patience = milliseconds{10000};
    return to.call(std::move(what));
  };
  out.server = at.text();
  out.loopback = config::is_loopback_host(at.host);
  out.tls = at.tls;
  auto health = ask("/health");
  out.unreachable = health.why;
  out.health = client::read_json(health.body);
  if (health.status == 0)
    return out;
  if (auto got = ask("/api/v1/raft/members"); got.good())
    out.members = client::read_json(got.body);
  if (auto got = ask("/auth/me"); got.good())
    out.identity = client::read_json(got.body);
  auto before = wall_clock();
  if (auto got = ask("/api/v1/needs"); got.good())
    if (auto body = client::read_json(got.body))
      if (auto there = read_iso(client::text_at(*body, "checkedAt"))) {
        // Between question and answer any difference may be the way there.
        auto after = wall_clock();
        auto off = *there < before  ? *there - before
                   : *there > after ? *there - after
                                    : 0;
        out.clock_ahead = static_cast<double>(off) / 1e6;
      }
  return out;
}

int check_server(job& j) {
  json rows{rapidjson::kArrayType};
  auto& room = rows.GetAllocator();
  bool wrong = false;
  auto add = [&](const std::string& server, const std::vector<finding>& found) {
    constexpr std::string_view words[] = {"ok", "warning", "wrong"};
    for (auto& each : found) {
      json_value row{rapidjson::kObjectType};
      client::set(row, "state", words[static_cast<size_t>(each.how)], room);
      client::set(row, "subject", each.subject, room);
      client::set(row, "what", each.what, room);
      client::set(row, "mend", each.mend, room);
      client::set(row, "server", server, room);
      rows.PushBack(row, room);
      wrong = wrong || each.how == finding::state::wrong;
    }
  };
  if (j.in.given("settings"))
    add(
      j.in.text("settings"),
      examine_settings(read_bytes(j.in.text("settings")), &check_with_broker));
  else if (j.in.on("offline"))
    throw stop{exit_code::mistake, "--offline needs --settings with a file."};
  if (!j.in.on("offline"))
    for (auto& each : j.connect_options().servers)
      add(each.text(), examine(ask_about(j, each)));
  if (!j.out.for_people())
    j.out.list(rows, {});
  else
    for (auto& row : rows.GetArray()) {
      j.out.heading(client::text_at(row, "state"),
                    fmt::format(" {}: {}", client::text_at(row, "subject"),
                                client::text_at(row, "what")));
      if (auto mend = client::text_at(row, "mend"); !mend.empty())
        j.out.line("        " + mend);
    }
  if (wrong && !j.out.for_people())
    j.out.note("The check found problems: see the rows with state \"wrong\".");
  return wrong ? mistake : 0;
}

int backup(job& j) {
  std::filesystem::path folder{j.in.word(0)};
  if (folder.is_relative()) {
    if (!config::is_loopback_host(j.connect_options().servers.front().host))
      throw stop{
        exit_code::mistake,
        "The folder lies on the node's machine: give its absolute path."};
    folder = std::filesystem::absolute(folder).lexically_normal();
  }
  j.out.note(
    fmt::format("The node writes a copy of all data to {}.", folder.string()));
  client::request what{"POST", "/api/v1/admin/backups",
                       "{\"to\":" + client::quoted(folder.string()) + "}"};
  what.patience = std::chrono::hours{24};
  auto got = j.ask(std::move(what));
  j.out.one(got.body,
            {{"Folder", "to"},
             {"Node", "node"},
             {"Size", "bytes", column::bytes},
             {"Took ms", "tookMs"}},
            got.text);
  return 0;
}

/// The broker's own program does it: it knows the formats.
int restore(job& j) {
  auto folder = j.in.text("dir");
  if (folder.empty())
    throw stop{
      exit_code::mistake,
      "--dir names the new data directory; it must not exist yet, or be "
      "empty."};
  auto program = broker_program();
  j.out.flush();
  ::setenv("QUEEN_RAFT_DIR", folder.c_str(), 1); // this process becomes queend
  std::string backup_folder = j.in.word(0);
  std::string flag = "--restore";
  char* const arguments[] = {program.data(), flag.data(), backup_folder.data(),
                             nullptr};
  ::execvp(program.c_str(), arguments);
  throw stop{exit_code::failed,
             "queend is not beside queenctl, nor in the PATH; it restores."};
}

} // namespace

std::vector<command> cluster_commands() {
  const flag yes{"yes", takes::nothing, "does not ask"};
  return {
    {.name = "cluster", .help = "Nodes of the cluster"},
    {.name = "cluster status",
     .help = "Show how the nodes are",
     .run = &cluster_status},
    {.name = "cluster members",
     .help = "List who belongs to the cluster",
     .also = "ls list",
     .run = &members},
    {.name = "cluster add",
     .help = "Add a node; it gets a vote by promote when it has caught up",
     .arguments = "<id> <raft> <http>",
     .run = &add_member,
     .more = "queenctl cluster add 4 queen-4:7400 queen-4:6632"},
    {.name = "cluster promote",
     .help = "Give learners a vote",
     .arguments = "<id> [id...]",
     .run = &promote},
    {.name = "cluster voters",
     .help = "Say which nodes vote; the others become learners",
     .arguments = "<id> [id...]",
     .flags = {yes},
     .run = &set_voters},
    {.name = "cluster remove",
     .help = "Remove a node",
     .arguments = "<id>",
     .also = "rm",
     .flags = {yes},
     .run = &remove_member},
    {.name = "cluster format",
     .help = "Write a newer format level now, not when a call first needs it",
     .arguments = "<level>",
     .run = &raise_format,
     .more = "It never goes back: nodes of an older version cannot join then."},
    {.name = "actors",
     .help = "What the actors of a node are doing",
     .also = "actor"},
    {.name = "actors list",
     .help = "List live actors",
     .also = "ls",
     .flags = {{"kind", takes::text, "only this kind: partition, lease, …"},
               {"tenant", takes::text, "only of this tenant"},
               {"queue", takes::queue, "only of this queue"},
               {"state", takes::text, "only in this state"},
               {"limit", takes::number, "at most so many"},
               {"after", takes::text, "the next page"}},
     .run = &list_actors},
    {.name = "actors show",
     .help = "Show one actor's state in full",
     .arguments = "<id>",
     .also = "get describe",
     .run = &show_actor},
    {.name = "actors tree",
     .help = "Show who supervises whom",
     .run = &show_tree},
    {.name = "actors groups",
     .help = "Show the raft groups",
     .run = &show_groups},
    {.name = "actors transactions",
     .help = "Show the last refused and slow transactions, with their votes",
     .flags = {{"verdict", takes::text, "only with this verdict"}},
     .run = &recent_transactions},
    {.name = "actors transfer",
     .help = "Hand the leadership of a raft group over",
     .arguments = "<group> <node>",
     .run = &transfer},
    {.name = "actors passivate",
     .help = "Take an idle actor out of memory",
     .arguments = "<id>",
     .run = &passivate},
    {.name = "server", .help = "Checks before trouble"},
    {.name = "server check",
     .help =
       "Look at settings, disk, clock, peers and versions, and say what is "
       "wrong and how to mend it",
     .flags = {{"settings", takes::file,
                "also a file of settings, before a node starts with it"},
               {"offline", takes::nothing, "only --settings, no node"}},
     .run = &check_server,
     .more = "The exit code is 1 when something is wrong."},
    {.name = "backup",
     .help = "Copy all data to a folder of the node's machine, while it serves",
     .arguments = "<folder>",
     .run = &backup},
    {.name = "restore",
     .help = "Make a new data directory of a backup, on the node's machine",
     .arguments = "<folder>",
     .flags = {{"dir", takes::folder, "the new data directory"}},
     .run = &restore},
  };
}

} // namespace queen::ctl
