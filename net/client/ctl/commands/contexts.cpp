// Which broker is meant, who asks, and queues described by a file.

#include "net/client/ctl/job.hpp"
#include "net/client/ctl/yaml.hpp"

#include <fmt/format.h>

#include <algorithm>

#include <termios.h>
#include <unistd.h>

namespace queen::ctl {

namespace {

// -- the config file ----------------------------------------------------------

int set_context(job& j) {
  auto& file = j.config();
  auto& there = file.at(j.in.word(0));
  if (j.in.given("server")) {
    if (auto read = client::read_servers(j.in.text("server")); !read)
      throw stop{exit_code::mistake, read.reason().detail + "."};
    there.server = j.in.text("server");
  }
  if (j.in.given("token"))
    there.token_ref = "literal:" + j.in.text("token");
  if (j.in.given("token-ref")) {
    auto reference = j.in.text("token-ref");
    if (reference.substr(0, 7) != "file://" &&
        reference.substr(0, 11) != "keychain://")
      read_token(reference, ""); // refuses what is none
    there.token_ref = reference;
  }
  if (j.in.given("insecure"))
    there.insecure = j.in.on("insecure");
  if (file.current.empty())
    file.current = there.name;
  file.write();
  j.out.note(fmt::format("Context \"{}\" is in {}.", there.name, file.path));
  return 0;
}

int use_context(job& j) {
  auto& file = j.config();
  if (!file.find(j.in.word(0)))
    throw stop{exit_code::mistake, fmt::format("{} has no context \"{}\".",
                                               file.path, j.in.word(0))};
  file.current = j.in.word(0);
  file.write();
  j.out.note(fmt::format("Context \"{}\" is used from now on.", file.current));
  return 0;
}

int delete_context(job& j) {
  auto& file = j.config();
  auto there = file.find(j.in.word(0));
  if (!there)
    return j.nothing_to_do(
      fmt::format("{} has no context \"{}\".", file.path, j.in.word(0)));
  file.contexts.erase(file.contexts.begin() + (there - file.contexts.data()));
  if (file.current == j.in.word(0))
    file.current.clear();
  file.write();
  return 0;
}

int current_context(job& j) {
  if (j.config().current.empty())
    return j.nothing_to_do("No context is in use.");
  j.out.line(j.config().current);
  return 0;
}

int get_contexts(job& j) {
  json rows{rapidjson::kArrayType};
  auto& room = rows.GetAllocator();
  for (auto& each : j.config().contexts) {
    json_value row{rapidjson::kObjectType};
    client::set(row, "current", each.name == j.config().current ? "*" : " ",
                room);
    client::set(row, "name", each.name, room);
    client::set(row, "server", each.server, room);
    // A literal is the secret itself.
    client::set(row, "tokenRef",
                each.token_ref.substr(0, 8) == "literal:" ? "literal:…"
                                                          : each.token_ref,
                room);
    client::set(row, "insecure", json_value{each.insecure}, room);
    rows.PushBack(row, room);
  }
  j.out.list(rows, {{"CURRENT", "current"},
                    {"NAME", "name"},
                    {"SERVER", "server"},
                    {"TOKEN", "tokenRef"},
                    {"INSECURE", "insecure"}});
  return 0;
}

// -- login --------------------------------------------------------------------

/// From the terminal without an echo, else a line of stdin.
std::string ask_token(job& j) {
  termios before{};
  bool terminal = ::tcgetattr(0, &before) == 0;
  if (terminal) {
    j.out.warn("The token:");
    auto silent = before;
    silent.c_lflag &= ~static_cast<tcflag_t>(ECHO);
    ::tcsetattr(0, TCSAFLUSH, &silent);
  }
  std::string out;
  line_reader{"-"}.next(out);
  if (terminal)
    ::tcsetattr(0, TCSAFLUSH, &before);
  return out;
}

int login(job& j) {
  if (j.in.text("method") != "token")
    throw stop{exit_code::mistake,
               fmt::format("This broker offers no login by {}, only --method "
                           "token.",
                           j.in.text("method"))};
  auto& file = j.config();
  auto name = j.in.text("context");
  if (name.empty())
    name = file.current.empty() ? "default" : file.current;
  if (!j.in.text("context").empty())
    file.at(name); // made here when it is not there yet
  j.log_in_anew();
  auto how = j.connect_options();
  auto given = j.in.given("token") ? j.in.text("token") : ask_token(j);
  how.token = given.substr(0, given.find_last_not_of(" \t\r\n") + 1);
  if (how.token.empty() ||
      std::any_of(how.token.begin(), how.token.end(),
                  [](unsigned char c) { return c <= ' ' || c > 126; }))
    throw stop{exit_code::mistake, "That is no token."};
  auto me = j.accept(client::client{how}.get("/auth/me"));
  auto& there = file.at(name);
  if (there.server.empty() || j.in.given("server"))
    there.server =
      j.in.given("server") ? j.in.text("server") : how.servers.front().text();
  auto stored = there.token_ref.substr(0, 7) == "file://" ||
                there.token_ref.substr(0, 11) == "keychain://";
  if (!stored)
    there.token_ref = fmt::format("file://{}/{}.token",
                                  file.path.substr(0, file.path.rfind('/')),
                                  client::percent_encode(name));
  store_token(there.token_ref, how.token);
  file.current = name;
  file.write();
  j.out.note(fmt::format("Logged in as {}, {}.",
                         client::text_at(me.body, "user"),
                         client::text_at(me.body, "role")));
  return 0;
}

int logout(job& j) {
  auto& file = j.config();
  auto name =
    j.in.text("context").empty() ? file.current : j.in.text("context");
  auto there = file.find(name);
  if (!there || there->token_ref.empty())
    return j.nothing_to_do("No token is stored for this context.");
  forget_token(there->token_ref);
  file.at(name).token_ref.clear();
  file.write();
  j.out.note(
    fmt::format("The token of \"{}\" is forgotten here. It stays valid "
                "until it expires.",
                name));
  return 0;
}

} // namespace

int apply(job& j); // apply.cpp

std::vector<command> context_commands() {
  return {
    {.name = "apply",
     .help = "Make queues and groups as a file describes them",
     .flags = {{"file", takes::file, "YAML or JSON documents; repeatable", "",
                'f', "", "", true},
               {"dry-run", takes::nothing, "only says what would be done"}},
     .run = &apply,
     .more =
       "Options that a Queue leaves out are reset. seek-to, where and "
       "conflation are optional and apply only when the group is created.\n"
       "kind: Queue\nname: orders\nconfig: {leaseTime: 30}\n---\n"
       "kind: ConsumerGroup\nname: billing\nqueue: orders\n"
       "seek-to: beginning"},
    {.name = "config", .help = "Contexts: brokers by name"},
    {.name = "config set-context",
     .help =
       "Make or change a context, by --server, --token-ref and --insecure",
     .arguments = "<name>",
     .flags = {{"token-ref", takes::text,
                "where its token lies: env, keychain://<id>, file:///<path> or "
                "literal:<token>"}},
     .run = &set_context},
    {.name = "config use-context",
     .help = "Use a context from now on",
     .arguments = "<name>",
     .run = &use_context},
    {.name = "config get-contexts",
     .help = "List contexts",
     .also = "view",
     .run = &get_contexts},
    {.name = "config current-context",
     .help = "Print the name of the context in use",
     .run = &current_context},
    {.name = "config delete-context",
     .help = "Forget a context",
     .arguments = "<name>",
     .run = &delete_context},
    {.name = "login",
     .help = "Store a token for a context, after the broker has taken it",
     .flags = {{"method", takes::text, "how", "token", 0, "",
                "token password google github"}},
     .run = &login},
    {.name = "logout", .help = "Forget the token of a context", .run = &logout},
  };
}

} // namespace queen::ctl
