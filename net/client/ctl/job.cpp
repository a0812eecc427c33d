#include "net/client/ctl/job.hpp"

#include <fmt/format.h>

#include <cerrno>
#include <cstring>

#include <poll.h>
#include <unistd.h>

namespace queen::ctl {

std::atomic<bool> job::interrupted{false};

constexpr std::string_view default_server = "http://127.0.0.1:6632";

job::job(const arguments& given, output& to, environment variables)
  : in(given), out(to), variables_(std::move(variables)) {}

std::string job::variable(const std::string& name) const {
  auto it = variables_.find(name);
  return it == variables_.end() ? "" : it->second;
}

config_file& job::config() {
  if (!config_) {
    auto path = in.text("config");
    if (path.empty())
      path = variable("QUEEN_CONFIG");
    if (path.empty())
      path = variable("HOME") + "/.queen/config.yaml";
    config_ = config_file::read(path);
  }
  return *config_;
}

static std::string user_and_machine(const std::string& user) {
  char host[256] = "";
  ::gethostname(host, sizeof host - 1);
  return fmt::format("queenctl {}@{}", user.empty() ? "?" : user, host);
}

const client::options& job::connect_options() {
  if (options_)
    return *options_;
  client::options how;
  auto name = in.text("context");
  auto& file = config();
  auto used = file.find(name.empty() ? file.current : name);
  if (!name.empty() && !used)
    throw stop{exit_code::mistake,
               fmt::format("{} has no context \"{}\".", file.path, name)};
  auto first = [](std::initializer_list<std::string> all) {
    for (auto& each : all)
      if (!each.empty())
        return each;
    return std::string{};
  };
  auto address = first({in.text("server"), variable("QUEEN_SERVER"),
                        used ? used->server : "", std::string{default_server}});
  auto servers = client::read_servers(address);
  if (!servers)
    throw stop{exit_code::mistake, servers.reason().detail + "."};
  how.servers = std::move(*servers);
  how.token = first({in.text("token"), variable("QUEEN_TOKEN")});
  if (how.token.empty() && used && context_token_)
    how.token = read_token(used->token_ref, "");
  for (unsigned char c : how.token)
    if (c <= ' ' || c > 126)
      throw stop{exit_code::mistake,
                 "The token holds a space or a sign that no token has."};
  how.worker = user_and_machine(variable("USER"));
  for (unsigned char c : how.worker)
    if (c < ' ' || c > 126)
      how.worker = "queenctl";
  how.connect.insecure = in.on("insecure") || (used && used->insecure);
  how.connect.stop = &interrupted;
  how.on_wait = [this, told = false](const std::string& why) mutable {
    if (!told)
      out.note(why + "; asking again.");
    told = true;
  };
  options_ = std::move(how);
  return *options_;
}

client::client& job::server() {
  if (!server_)
    server_.emplace(connect_options());
  return *server_;
}

stop refusal(const client::response& got) {
  if (job::interrupted)
    return stop{exit_code::stopped};
  if (got.status == 0)
    return stop{exit_code::failed, got.why + "."};
  std::string text;
  std::string code;
  if (auto body = client::read_json(got.body)) {
    code = client::text_at(*body, "code");
    text = client::text_at(*body, "error");
    // Keys, timers and locks tell a code, a finer one and a sentence.
    if (auto detail = client::text_at(*body, "detail"); !detail.empty())
      text = detail;
  }
  if (code == "no_such_route" || (got.status == 404 && text.empty()))
    return stop{exit_code::failed,
                "This broker cannot do that: it is older than this queenctl."};
  if (text.empty())
    text = fmt::format("The broker answered {}", got.status);
  if (!code.empty() && text.find(code) == text.npos)
    text += fmt::format(" ({})", code);
  switch (got.status) {
  case 401:
  case 403:
    return stop{exit_code::refused, text};
  case 409: // of the cluster, which others change as well
  case 429:
    return stop{exit_code::failed, text};
  default:
    return stop{got.status < 500 ? exit_code::mistake : exit_code::failed,
                text};
  }
}

reply job::accept(const client::response& got) {
  if (!got.good())
    throw refusal(got);
  reply out;
  out.text = got.body;
  out.status = got.status;
  if (auto ignored = got.header("queen-ignored"); !ignored.empty())
    this->out.warn("The broker does not know and ignored: " + ignored);
  if (got.body.empty())
    return out;
  std::string why;
  auto body = client::read_json(got.body, &why);
  if (!body)
    throw stop{exit_code::failed,
               fmt::format("{} answered with something that is no JSON: {}.",
                           server().current().text(), why)};
  out.body = std::move(*body);
  return out;
}

reply job::ask(client::request what) {
  return accept(server().call(std::move(what)));
}

std::optional<moment> job::when(std::string_view flag) {
  auto text = in.text(flag);
  if (text.empty())
    return std::nullopt;
  auto at = read_moment(text, wall_clock());
  if (!at)
    throw stop{exit_code::mistake, fmt::format("--{} is {}, not \"{}\".", flag,
                                               accepted_moments, text)};
  return at;
}

std::string job::time(std::string_view flag) {
  auto at = when(flag);
  return at ? at->iso() : "";
}

void job::confirm(const std::string& what_happens) {
  if (in.on("yes"))
    return;
  if (!out.can_ask() || ::isatty(0) == 0)
    throw stop{exit_code::mistake,
               fmt::format("{} Nothing was done: add --yes.", what_happens)};
  out.warn(what_happens + " Go on? [y/N]");
  char answer[16] = "";
  if (!std::fgets(answer, sizeof answer, stdin) ||
      (answer[0] != 'y' && answer[0] != 'Y'))
    throw stop{exit_code::mistake, "Nothing was done."};
}

reader_watch::reader_watch()
  : looks_([this] {
      pollfd output{STDOUT_FILENO, 0, 0}; // errors are always told
      constexpr int look_every_ms = 100;
      while (!over_ && !job::interrupted)
        if (::poll(&output, 1, look_every_ms) > 0 &&
            (output.revents & (POLLERR | POLLHUP)) != 0)
          job::interrupted = true;
    }) {}

reader_watch::~reader_watch() {
  over_ = true;
  looks_.join();
}

// -- files --------------------------------------------------------------------

static std::FILE* open_file(const std::string& name) {
  auto file = name == "-" ? stdin : std::fopen(name.c_str(), "re");
  if (!file)
    throw stop{exit_code::mistake,
               fmt::format("Cannot read {}: {}.", name, std::strerror(errno))};
  return file;
}

std::string read_file(const std::string& name) {
  auto file = open_file(name);
  std::string out;
  char part[65536];
  while (auto got = std::fread(part, 1, sizeof part, file))
    out.append(part, got);
  auto failed = std::ferror(file) != 0;
  if (file != stdin)
    std::fclose(file);
  if (failed)
    throw stop{exit_code::mistake, fmt::format("Cannot read {}.", name)};
  return out;
}

line_reader::line_reader(const std::string& name) : file_(open_file(name)) {}

line_reader::~line_reader() {
  std::free(buffer_); // of getline
  if (file_ != stdin)
    std::fclose(file_);
}

bool line_reader::next(std::string& line) {
  for (;;) {
    auto got = ::getline(&buffer_, &room_, file_);
    bool whole = got > 0 && buffer_[got - 1] == '\n';
    if (!whole && job::interrupted)
      return false;
    if (std::ferror(file_) != 0)
      throw stop{exit_code::mistake,
                 fmt::format("Cannot read line {}: {}.", number_ + 1,
                             std::strerror(errno))};
    if (got < 0)
      return false;
    ++number_;
    line.assign(buffer_, static_cast<size_t>(got));
    while (!line.empty() && (line.back() == '\n' || line.back() == '\r'))
      line.pop_back();
    if (line.find_first_not_of(" \t") != line.npos)
      return true;
  }
}

} // namespace queen::ctl
