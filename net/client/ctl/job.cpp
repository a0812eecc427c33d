#include "net/client/ctl/job.hpp"

#include "net/client/ctl/encoding.hpp"

#include <fmt/format.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include <poll.h>
#include <unistd.h>

namespace queen::ctl {

std::atomic<bool> job::interrupted{false};
std::atomic<int> job::last_signal{0};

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
  // A context that a flag names is as explicit as the flag.
  bool by_flag = used && !name.empty();
  auto address = first({in.text("server"), by_flag ? used->server : "",
                        variable("QUEEN_SERVER"), used ? used->server : "",
                        std::string{default_server}});
  auto servers = client::read_servers(address);
  if (!servers)
    throw stop{exit_code::mistake, servers.reason().detail + "."};
  how.servers = std::move(*servers);
  how.token = first({in.text("token"), by_flag ? "" : variable("QUEEN_TOKEN")});
  if (how.token.empty() && used && context_token_)
    how.token = read_token(used->token_ref, variable("QUEEN_TOKEN"));
  for (unsigned char c : how.token)
    if (c <= ' ' || c > 126)
      throw stop{exit_code::mistake,
                 "The token holds a space or a sign that no token has."};
  how.worker = user_and_machine(variable("USER"));
  for (unsigned char c : how.worker)
    if (c < ' ' || c > 126)
      how.worker = "queenctl";
  how.connect.insecure =
    in.given("insecure") ? in.on("insecure") : used && used->insecure;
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
  for (auto& warning : client::list_at(out.body, "warnings").GetArray())
    this->out.warn(client::text_of(warning));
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
  if (!at && flag == "from") // "1h" can only mean an hour ago here
    at = read_moment(text + " ago", wall_clock());
  if (!at)
    throw stop{exit_code::mistake, fmt::format("--{} is {}, not \"{}\".", flag,
                                               accepted_moments, text)};
  return at;
}

std::string job::time(std::string_view flag) {
  auto at = when(flag);
  return at ? at->iso() : "";
}

std::string job::server_name() {
  std::string name;
  for (auto& address : connect_options().servers)
    name += (name.empty() ? "" : ",") + address.text();
  return name;
}

void job::note_server() {
  if (!std::exchange(server_noted_, true))
    out.note(fmt::format("Server: {}", server_name()));
}

int job::nothing_to_do(const std::string& reason) {
  out.note(reason);
  return static_cast<int>(exit_code::nothing);
}

void job::reject_empty(std::initializer_list<std::string_view> flags) const {
  for (auto flag : flags)
    if (in.given(flag) && in.text(flag).empty())
      throw stop{
        exit_code::mistake,
        fmt::format(
          "--{} is empty. Give it a value, or leave it out to select all.",
          flag)};
}

void job::confirm(const std::string& what_happens) {
  if (in.on("yes"))
    return note_server();
  auto question = fmt::format("On {}: {}", server_name(), what_happens);
  if (!out.can_ask() || ::isatty(0) == 0)
    throw stop{exit_code::mistake,
               fmt::format("{} Nothing was done: add --yes.", question)};
  out.warn(question + " Go on? [y/N]");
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

static std::string read_rest(std::FILE* file) {
  std::string bytes;
  char part[65536];
  while (auto size = std::fread(part, 1, sizeof part, file))
    bytes.append(part, size);
  return bytes;
}

std::string read_bytes(const std::string& name) {
  auto file = open_file(name);
  auto out = read_rest(file);
  auto failed = std::ferror(file) != 0;
  if (file != stdin)
    std::fclose(file);
  if (failed)
    throw stop{exit_code::mistake, fmt::format("Cannot read {}.", name)};
  return out;
}

std::string read_file(const std::string& name) {
  return decode_text(read_bytes(name), name);
}

line_reader::line_reader(const std::string& name)
  : name_(name), file_(open_file(name)) {}

void line_reader::convert_from_utf16(std::string first_line) {
  first_line += read_rest(file_);
  if (std::ferror(file_) != 0)
    throw stop{exit_code::mistake, fmt::format("Cannot read {}.", name_)};
  converted_ = decode_text(std::move(first_line), name_) + "\n";
  auto memory = ::fmemopen(converted_.data(), converted_.size(), "r");
  if (!memory)
    throw std::bad_alloc{};
  if (file_ != stdin)
    std::fclose(file_);
  file_ = memory;
}

/// How many more brackets `line` opens than it closes. No JSON string spans
/// lines.
static int bracket_balance(std::string_view line) {
  int balance = 0;
  bool in_string = false;
  for (size_t i = 0; i < line.size(); ++i)
    if (line[i] == '"')
      in_string = !in_string;
    else if (in_string)
      i += line[i] == '\\' ? 1 : 0;
    else if (line[i] == '{' || line[i] == '[')
      ++balance;
    else if (line[i] == '}' || line[i] == ']')
      --balance;
  return balance;
}

bool line_reader::next_json(std::string& text) {
  constexpr size_t value_bytes_max = 64U << 20U;
  if (!next(text))
    return false;
  // Any other unbalanced line is truncated, and is reported by itself.
  auto last = text[text.find_last_not_of(" \t")];
  auto depth = last == '{' || last == '[' ? bracket_balance(text) : 0;
  for (std::string line;
       depth > 0 && text.size() < value_bytes_max && next(line);) {
    depth += bracket_balance(line);
    text += "\n" + line;
  }
  return depth <= 0 || !job::interrupted;
}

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
    line.assign(buffer_, static_cast<size_t>(got));
    if (number_ == 0 && is_utf16(line)) {
      convert_from_utf16(line);
      continue;
    }
    ++number_;
    // On any line, since concatenated files keep their marks.
    if (line.starts_with("\xef\xbb\xbf"))
      line.erase(0, 3);
    while (!line.empty() && (line.back() == '\n' || line.back() == '\r'))
      line.pop_back();
    if (line.find_first_not_of(" \t") != line.npos)
      return true;
  }
}

} // namespace queen::ctl
