// Commands that edit the config file: contexts, login and logout.

#include "net/ctl/command_context.hpp"
#include "net/ctl/yaml.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include <termios.h>
#include <unistd.h>

namespace queen::ctl {

namespace {

// -- contexts -----------------------------------------------------------------

/// An empty --ca-cert removes the context's certificate authority.
void store_ca_cert(command_context& ctx, context& entry) {
  if (!ctx.args.has("ca-cert"))
    return;
  entry.ca_cert = ctx.args.text("ca-cert");
  if (entry.ca_cert.empty())
    return;
  check_certificate_file(entry.ca_cert);
  entry.ca_cert = std::filesystem::absolute(entry.ca_cert).string();
}

/// The file that `login` creates for a context without a token store.
std::string own_token_file(command_context& ctx, const std::string& name) {
  const auto path = std::filesystem::absolute(ctx.config().path);
  return fmt::format("file://{}/{}.token", path.parent_path().string(),
                     client::percent_encode(name));
}

int set_context(command_context& ctx) {
  auto& file = ctx.config();
  auto& entry = file.find_or_create(ctx.args.positional(0));
  if (ctx.args.has("server")) {
    if (auto servers = client::read_servers(ctx.args.text("server")); !servers)
      throw command_error{exit_code::usage_error,
                          servers.reason().detail + " (--server)"};
    entry.server = ctx.args.text("server");
  }
  if (ctx.args.has("token"))
    entry.token_ref = "literal:" + ctx.args.text("token");
  if (ctx.args.has("token-ref")) {
    auto reference = ctx.args.text("token-ref");
    if (reference.substr(0, 7) != "file://" &&
        reference.substr(0, 11) != "keychain://")
      read_token(reference, ""); // throws if the reference is malformed
    entry.token_ref = reference;
  }
  if (ctx.args.has("insecure"))
    entry.insecure = ctx.args.enabled("insecure");
  store_ca_cert(ctx, entry);
  if (file.current.empty())
    file.current = entry.name;
  file.write();
  ctx.out.note(
    fmt::format("context \"{}\" saved to {}", entry.name, file.path));
  return 0;
}

int use_context(command_context& ctx) {
  auto& file = ctx.config();
  if (!file.find(ctx.args.positional(0)))
    throw command_error{exit_code::usage_error,
                        fmt::format("{} has no context named \"{}\"", file.path,
                                    ctx.args.positional(0))};
  file.current = ctx.args.positional(0);
  file.write();
  ctx.out.note(fmt::format("switched to context \"{}\"", file.current));
  return 0;
}

int delete_context(command_context& ctx) {
  auto& file = ctx.config();
  auto entry = file.find(ctx.args.positional(0));
  if (!entry)
    return ctx.nothing_to_do(fmt::format("{} has no context named \"{}\"",
                                         file.path, ctx.args.positional(0)));
  file.contexts.erase(file.contexts.begin() + (entry - file.contexts.data()));
  if (file.current == ctx.args.positional(0))
    file.current.clear();
  file.write();
  return 0;
}

int current_context(command_context& ctx) {
  if (ctx.config().current.empty())
    return ctx.nothing_to_do("no current context is set");
  ctx.out.line(ctx.config().current);
  return 0;
}

int get_contexts(command_context& ctx) {
  json rows{rapidjson::kArrayType};
  auto& allocator = rows.GetAllocator();
  for (auto& entry : ctx.config().contexts) {
    json_value row{rapidjson::kObjectType};
    client::set(row, "current", entry.name == ctx.config().current ? "*" : " ",
                allocator);
    client::set(row, "name", entry.name, allocator);
    client::set(row, "server", entry.server, allocator);
    // A literal reference contains the secret, so mask it.
    client::set(row, "tokenRef",
                entry.token_ref.substr(0, 8) == "literal:" ? "literal:…"
                                                           : entry.token_ref,
                allocator);
    client::set(row, "insecure", json_value{entry.insecure}, allocator);
    if (!entry.ca_cert.empty())
      client::set(row, "caCert", entry.ca_cert, allocator);
    rows.PushBack(row, allocator);
  }
  ctx.out.list(rows, {{"CURRENT", "current"},
                      {"NAME", "name"},
                      {"SERVER", "server"},
                      {"TOKEN", "tokenRef"},
                      {"INSECURE", "insecure"},
                      {"CA CERT", "caCert", column::text, true}});
  return 0;
}

// -- login --------------------------------------------------------------------

/// Reads a line from stdin, with echo disabled on a terminal.
std::string prompt_for_token(command_context& ctx) {
  termios saved_mode{};
  bool is_terminal = ::tcgetattr(0, &saved_mode) == 0;
  if (is_terminal) {
    ctx.out.warn("enter token:");
    auto no_echo = saved_mode;
    no_echo.c_lflag &= ~static_cast<tcflag_t>(ECHO);
    ::tcsetattr(0, TCSAFLUSH, &no_echo);
  }
  std::string token;
  line_reader{"-"}.next(token);
  if (is_terminal)
    ::tcsetattr(0, TCSAFLUSH, &saved_mode);
  return token;
}

int login(command_context& ctx) {
  if (ctx.args.text("method") != "token")
    throw command_error{exit_code::usage_error,
                        fmt::format("login method \"{}\" is not supported by "
                                    "this broker; use --method token",
                                    ctx.args.text("method"))};
  auto& file = ctx.config();
  auto name = ctx.args.text("context");
  if (name.empty())
    name = file.current.empty() ? "default" : file.current;
  if (!ctx.args.text("context").empty())
    file.find_or_create(name); // creates the context if needed
  ctx.ignore_stored_token();
  auto options = ctx.connect_options();
  auto input =
    ctx.args.has("token") ? ctx.args.text("token") : prompt_for_token(ctx);
  options.token = input.substr(0, input.find_last_not_of(" \t\r\n") + 1);
  if (options.token.empty() ||
      std::any_of(options.token.begin(), options.token.end(),
                  [](unsigned char c) { return c <= ' ' || c > 126; }))
    throw command_error{
      exit_code::usage_error,
      "invalid token: it must be non-empty printable ASCII without spaces"};
  auto identity = ctx.check_response(client::client{options}.get("/auth/me"));
  auto& entry = file.find_or_create(name);
  if (entry.server.empty() || ctx.args.has("server"))
    entry.server = ctx.args.has("server") ? ctx.args.text("server")
                                          : options.servers.front().text();
  store_ca_cert(ctx, entry);
  auto has_token_store = entry.token_ref.substr(0, 7) == "file://" ||
                         entry.token_ref.substr(0, 11) == "keychain://";
  if (!has_token_store)
    entry.token_ref = own_token_file(ctx, name);
  store_token(entry.token_ref, options.token);
  file.current = name;
  file.write();
  ctx.out.note(fmt::format("logged in as {} with role {}",
                           client::text_at(identity.body, "user"),
                           client::text_at(identity.body, "role")));
  return 0;
}

int logout(command_context& ctx) {
  auto& file = ctx.config();
  auto name =
    ctx.args.text("context").empty() ? file.current : ctx.args.text("context");
  auto entry = file.find(name);
  if (!entry || entry->token_ref.empty())
    return ctx.nothing_to_do("no token is stored for this context");
  if (is_token_file(entry->token_ref) &&
      entry->token_ref != own_token_file(ctx, name))
    ctx.out.warn(
      fmt::format("{} still holds the token, because other programs may "
                  "read that file; delete it if they do not",
                  entry->token_ref));
  else
    delete_token(entry->token_ref);
  file.find_or_create(name).token_ref.clear();
  file.write();
  ctx.out.note(fmt::format("removed the stored token of context \"{}\"; the "
                           "token remains valid until it expires",
                           name));
  return 0;
}

} // namespace

int apply(command_context& ctx); // apply.cpp

std::vector<command> config_commands() {
  return {
    {.name = "apply",
     .help = "Create or update queues and consumer groups from a file",
     .flags = {{"file", flag_type::file,
                "YAML or JSON file, or - for stdin (repeatable)", "", 'f', "",
                "", true},
               {"dry-run", flag_type::none,
                "Print the changes without applying them"}},
     .run = &apply,
     .details =
       "Options omitted from a Queue are reset to their defaults. seek-to, "
       "where and conflation are optional and apply only when the group is "
       "created.\nkind: Queue\nname: orders\nconfig: {leaseTime: "
       "30}\n---\nkind: ConsumerGroup\nname: billing\nqueue: orders\nseek-to: "
       "beginning"},
    {.name = "config",
     .help = "Manage contexts (named brokers and their credentials)"},
    {.name = "config set-context",
     .help = "Create or update a context from --server, --token-ref, --ca-cert "
             "and --insecure",
     .arguments = "<name>",
     .flags = {{"token-ref", flag_type::text,
                "Token source: env, keychain://<id>, file:///<path> or "
                "literal:<token>"}},
     .run = &set_context},
    {.name = "config use-context",
     .help = "Set the current context",
     .arguments = "<name>",
     .run = &use_context},
    {.name = "config get-contexts",
     .help = "List contexts",
     .aliases = "view",
     .run = &get_contexts},
    {.name = "config current-context",
     .help = "Print the name of the current context",
     .run = &current_context},
    {.name = "config delete-context",
     .help = "Delete a context",
     .arguments = "<name>",
     .run = &delete_context},
    {.name = "login",
     .help = "Verify a token with the broker and store it for a context",
     .flags = {{"method", flag_type::text,
                "Login method; Queen supports only token", "token", 0, "",
                "token password google github"}},
     .run = &login,
     .any_level = true},
    {.name = "logout",
     .help = "Remove the stored token of a context",
     .run = &logout},
  };
}

} // namespace queen::ctl
