#include "net/ctl/command_context.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include <poll.h>
#include <unistd.h>

namespace queen::ctl {

std::atomic<bool> command_context::interrupted{false};
std::atomic<int> command_context::last_signal{0};

constexpr std::string_view default_server = "http://127.0.0.1:6632";

command_context::command_context(const arguments& parsed, output& printer,
                                 environment variables)
  : args(parsed), out(printer), variables_(std::move(variables)) {}

std::string command_context::env_var(const std::string& name) const {
  auto entry = variables_.find(name);
  return entry == variables_.end() ? "" : entry->second;
}

config_file& command_context::config() {
  if (!config_) {
    auto path = args.text("config");
    if (path.empty())
      path = env_var("QUEEN_CONFIG");
    if (path.empty())
      path = env_var("HOME") + "/.queen/config.yaml";
    config_ = config_file::read(path);
  }
  return *config_;
}

static std::string worker_name(const std::string& user) {
  char host[256] = "";
  ::gethostname(host, sizeof host - 1);
  return fmt::format("queenctl {}@{}", user.empty() ? "?" : user, host);
}

static bool is_valid_token(const std::string& token) {
  return std::ranges::all_of(
    token, [](unsigned char c) { return c > ' ' && c <= '~'; });
}

static std::optional<std::string> reload_token(const std::string& reference) {
  try {
    auto token = read_token(reference, "");
    if (!token.empty() && is_valid_token(token))
      return token;
  } catch (const command_error&) {
    // The file is being replaced, or the broker's 401 reports the problem.
  }
  return std::nullopt;
}

const client::options& command_context::connect_options() {
  if (options_)
    return *options_;
  client::options options;
  auto name = args.text("context");
  auto& file = config();
  auto selected = file.find(name.empty() ? file.current : name);
  if (!name.empty() && !selected)
    throw command_error{
      exit_code::usage_error,
      fmt::format("{} has no context named \"{}\"", file.path, name)};
  auto first_non_empty = [](std::initializer_list<std::string> values) {
    for (auto& value : values)
      if (!value.empty())
        return value;
    return std::string{};
  };
  // A context named by --context overrides the environment, like any flag.
  bool by_flag = selected && !name.empty();
  auto address =
    first_non_empty({args.text("server"), by_flag ? selected->server : "",
                     env_var("QUEEN_SERVER"), selected ? selected->server : "",
                     std::string{default_server}});
  auto servers = client::read_servers(address);
  if (!servers)
    throw command_error{exit_code::usage_error,
                        servers.reason().detail +
                          " (from --server, $QUEEN_SERVER or the context)"};
  options.servers = std::move(*servers);
  options.token = first_non_empty(
    {args.text("token"), by_flag ? "" : env_var("QUEEN_TOKEN")});
  std::optional<std::string> token_ref;
  if (args.has("token-file"))
    token_ref = "file://" + args.text("token-file");
  else if (options.token.empty() && selected && use_stored_token_)
    token_ref = selected->token_ref;
  if (token_ref)
    options.token = read_token(*token_ref, env_var("QUEEN_TOKEN"));
  if (token_ref && is_token_file(*token_ref))
    options.reload_token = std::bind_front(&reload_token, *token_ref);
  if (!is_valid_token(options.token))
    throw command_error{
      exit_code::usage_error,
      "invalid token: it must be printable ASCII without spaces"};
  options.worker = worker_name(env_var("USER"));
  for (unsigned char c : options.worker)
    if (c < ' ' || c > 126)
      options.worker = "queenctl";
  options.connect.insecure = args.has("insecure")
                               ? args.enabled("insecure")
                               : selected && selected->insecure;
  options.connect.ca_file =
    first_non_empty({args.text("ca-cert"), selected ? selected->ca_cert : ""});
  if (!options.connect.ca_file.empty())
    check_certificate_file(options.connect.ca_file);
  options.connect.stop = &interrupted;
  if (args.selected() && args.selected()->any_level)
    options.level = nullptr;
  options.on_wait = [this,
                     reported = false](const std::string& reason) mutable {
    if (!reported)
      out.note(reason + "; retrying");
    reported = true;
  };
  options_ = std::move(options);
  return *options_;
}

client::client& command_context::server() {
  if (!server_)
    server_.emplace(connect_options());
  return *server_;
}

command_error to_command_error(const client::response& response) {
  if (command_context::interrupted)
    return command_error{exit_code::interrupted};
  if (response.status == 0)
    return command_error{
      exit_code::failure,
      response.why +
        " (check the server address and that the broker is running)"};
  std::string text;
  std::string code;
  if (auto body = client::read_json(response.body)) {
    code = client::text_at(*body, "code");
    text = client::text_at(*body, "error");
    // KV, timer and lock routes put a code in `error` and the message in
    // `detail`.
    if (auto detail = client::text_at(*body, "detail"); !detail.empty())
      text = detail;
  }
  if (code == "no_such_route" || (response.status == 404 && text.empty()))
    return command_error{exit_code::failure,
                         "the broker does not support this operation; it may "
                         "be older than queenctl"};
  if (text.empty())
    text = fmt::format("the broker returned HTTP {}", response.status);
  if (!code.empty() && !text.contains(code))
    text += fmt::format(" ({})", code);
  switch (response.status) {
  case 401:
  case 403:
    return command_error{exit_code::unauthorized, text};
  case 409: // a conflict with the cluster's state is not a usage error
  case 429:
    return command_error{exit_code::failure, text};
  default:
    return command_error{response.status < 500 ? exit_code::usage_error
                                               : exit_code::failure,
                         text};
  }
}

json_response
command_context::check_response(const client::response& response) {
  if (!response.good())
    throw to_command_error(response);
  json_response parsed;
  parsed.text = response.body;
  parsed.status = response.status;
  if (response.body.empty())
    return parsed;
  std::string reason;
  auto body = client::read_json(response.body, &reason);
  if (!body)
    throw command_error{exit_code::failure,
                        fmt::format("{} returned invalid JSON: {}",
                                    server().current().text(), reason)};
  parsed.body = std::move(*body);
  for (auto& warning : client::list_at(parsed.body, "warnings").GetArray())
    this->out.warn(client::text_of(warning));
  return parsed;
}

json_response command_context::send(client::request request) {
  return check_response(server().call(std::move(request)));
}

std::optional<time_position> command_context::time_flag(std::string_view flag) {
  auto text = args.text(flag);
  if (text.empty())
    return std::nullopt;
  auto position = parse_time_position(text, wall_clock());
  if (!position && flag == "from") // "1h" can only mean an hour ago here
    position = parse_time_position(text + " ago", wall_clock());
  if (!position && text.contains(':') && parse_iso8601(text + "Z"))
    throw command_error{
      exit_code::usage_error,
      fmt::format(R"(--{0} needs a time zone, such as "{1}Z" or "{1}+02:00")",
                  flag, text)};
  if (!position)
    throw command_error{exit_code::usage_error,
                        fmt::format("--{} must be {}; got \"{}\"", flag,
                                    accepted_time_formats, text)};
  return position;
}

std::string command_context::iso_time_flag(std::string_view flag) {
  auto position = time_flag(flag);
  return position ? position->iso() : "";
}

std::string command_context::server_name() {
  std::string name;
  for (auto& address : connect_options().servers)
    name += (name.empty() ? "" : ",") + address.text();
  return name;
}

void command_context::print_server_once() {
  if (!std::exchange(server_noted_, true))
    out.note(fmt::format("server: {}", server_name()));
}

int command_context::nothing_to_do(const std::string& reason) {
  out.note(reason);
  return static_cast<int>(exit_code::nothing_to_do);
}

void command_context::reject_empty(
  std::initializer_list<std::string_view> flags) const {
  for (auto flag : flags)
    if (args.has(flag) && args.text(flag).empty())
      throw command_error{
        exit_code::usage_error,
        fmt::format("--{} must not be empty; omit it to select all", flag)};
}

void command_context::reject_together(std::string_view first,
                                      std::string_view second) const {
  if (args.has(first) && args.has(second))
    throw command_error{
      exit_code::usage_error,
      fmt::format("--{} and --{} exclude each other; remove one", first,
                  second)};
}

void command_context::confirm(const std::string& action) {
  if (args.enabled("yes"))
    return print_server_once();
  auto question = fmt::format("on {}: {}", server_name(), action);
  if (!out.is_interactive() || ::isatty(0) == 0)
    throw command_error{
      exit_code::usage_error,
      fmt::format("{} Nothing was changed; pass --yes to confirm.", question)};
  out.warn(question + " Continue? [y/N]");
  char input[16] = "";
  if (!std::fgets(input, sizeof input, stdin) ||
      (input[0] != 'y' && input[0] != 'Y'))
    throw command_error{exit_code::usage_error, "aborted; nothing was changed"};
}

broken_pipe_watcher::broken_pipe_watcher()
  : thread_([this] {
      pollfd output{STDOUT_FILENO, 0, 0}; // poll always reports errors
      constexpr int poll_interval_ms = 100;
      while (!stopping_ && !command_context::interrupted)
        if (::poll(&output, 1, poll_interval_ms) > 0 &&
            (output.revents & (POLLERR | POLLHUP)) != 0)
          command_context::interrupted = true;
    }) {}

broken_pipe_watcher::~broken_pipe_watcher() {
  stopping_ = true;
  thread_.join();
}

} // namespace queen::ctl
