#include "net/ctl/config_file.hpp"

#include "net/ctl/arguments.hpp"
#include "net/ctl/encoding.hpp"
#include "net/ctl/yaml.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

namespace queen::ctl {

namespace fs = std::filesystem;
using client::json;
using client::json_value;

namespace {

constexpr std::string_view file_prefix = "file://";
constexpr std::string_view literal_prefix = "literal:";
constexpr std::string_view keychain_prefix = "keychain://";

/// Writes a file with mode 0600 and renames it into place, so that a failed
/// write keeps the old content.
void write_private(const std::string& path, const std::string& text) {
  std::error_code ec;
  auto directory = fs::path{path}.parent_path();
  if (!directory.empty() && fs::create_directories(directory, ec))
    fs::permissions(directory, fs::perms::owner_all, ec);
  auto temporary = path + ".XXXXXX";
  auto fd = ::mkostemp(temporary.data(), O_CLOEXEC);
  auto write_error = [&] {
    return command_error{
      exit_code::failure,
      fmt::format("cannot write {}: {}", path, std::strerror(errno))};
  };
  if (fd < 0)
    throw write_error();
  auto written = ::write(fd, text.data(), text.size());
  ::close(fd);
  if (written != static_cast<ssize_t>(text.size()) ||
      std::rename(temporary.c_str(), path.c_str()) != 0) {
    const int cause = errno;
    ::unlink(temporary.c_str());
    errno = cause;
    throw write_error();
  }
}

/// Runs `secret-tool` to access the desktop keychain. Secrets go through stdin,
/// so that they do not appear in the process list.
std::string run_secret_tool(std::vector<std::string> arguments,
                            const std::string& input = "") {
  arguments.insert(arguments.begin(), "secret-tool");
  int stdin_pipe[2];
  int stdout_pipe[2];
  if (::pipe(stdin_pipe) != 0 || ::pipe(stdout_pipe) != 0)
    throw command_error{exit_code::failure, "cannot create a pipe"};
  auto child = ::fork();
  if (child == 0) {
    ::dup2(stdin_pipe[0], 0);
    ::dup2(stdout_pipe[1], 1);
    for (auto fd :
         {stdin_pipe[0], stdin_pipe[1], stdout_pipe[0], stdout_pipe[1]})
      ::close(fd);
    std::vector<char*> argv;
    for (auto& argument : arguments)
      argv.push_back(argument.data());
    argv.push_back(nullptr);
    ::execvp(argv[0], argv.data());
    ::_exit(127);
  }
  ::close(stdin_pipe[0]);
  ::close(stdout_pipe[1]);
  auto sent = ::write(stdin_pipe[1], input.data(), input.size());
  ::close(stdin_pipe[1]);
  std::string out;
  char buffer[4096];
  for (ssize_t size = 0;
       (size = ::read(stdout_pipe[0], buffer, sizeof buffer)) > 0;)
    out.append(buffer, static_cast<size_t>(size));
  ::close(stdout_pipe[0]);
  int status = 0;
  ::waitpid(child, &status, 0);
  if (sent < 0 || !WIFEXITED(status) || WEXITSTATUS(status) == 127)
    throw command_error{
      exit_code::usage_error,
      "keychain access requires secret-tool (Debian package libsecret-tools); "
      "alternatively, use a token-ref of file:///<path>"};
  if (WEXITSTATUS(status) != 0)
    throw command_error{exit_code::unauthorized,
                        "token not found in the keychain"};
  return out;
}

std::vector<std::string> keychain_attributes(const std::string& reference) {
  return {"service", "queenctl", "id",
          reference.substr(keychain_prefix.size())};
}

std::string trim_token(std::string token) {
  auto is_space = [](unsigned char c) { return c <= ' '; };
  token.erase(std::find_if_not(token.rbegin(), token.rend(), is_space).base(),
              token.end());
  token.erase(token.begin(),
              std::find_if_not(token.begin(), token.end(), is_space));
  return token;
}

} // namespace

config_file config_file::read(const std::string& path) {
  config_file out;
  out.path = path;
  std::ifstream in{path};
  if (!in) {
    if (errno != ENOENT && errno != ENOTDIR)
      throw command_error{
        exit_code::usage_error,
        fmt::format("cannot read {}: {}", path, std::strerror(errno))};
    return out;
  }
  std::ostringstream text;
  text << in.rdbuf();
  auto documents = read_yaml(decode_text(text.str(), path), path);
  if (documents.empty())
    return out;
  auto& root = documents.front();
  out.current = client::text_at(root, "current-context");
  for (auto& entry : client::list_at(root, "contexts").GetArray())
    out.contexts.push_back(
      {client::text_at(entry, "name"), client::text_at(entry, "server"),
       client::text_at(entry, "token-ref"), client::flag_at(entry, "insecure"),
       client::text_at(entry, "ca-cert")});
  return out;
}

void config_file::write() const {
  json out{rapidjson::kObjectType};
  auto& allocator = out.GetAllocator();
  client::set(out, "current-context", current, allocator);
  json_value entries{rapidjson::kArrayType};
  for (auto& entry : contexts) {
    json_value object{rapidjson::kObjectType};
    client::set(object, "name", entry.name, allocator);
    client::set(object, "server", entry.server, allocator);
    client::set(object, "token-ref", entry.token_ref, allocator);
    client::set(object, "insecure", json_value{entry.insecure}, allocator);
    if (!entry.ca_cert.empty())
      client::set(object, "ca-cert", entry.ca_cert, allocator);
    entries.PushBack(object, allocator);
  }
  client::set(out, "contexts", std::move(entries), allocator);
  write_private(path, write_yaml(out));
}

const context* config_file::find(const std::string& name) const {
  auto match = std::find_if(contexts.begin(), contexts.end(),
                            [&](auto& entry) { return entry.name == name; });
  return match == contexts.end() ? nullptr : &*match;
}

context& config_file::find_or_create(const std::string& name) {
  if (auto existing = find(name))
    return const_cast<context&>(*existing); // *this is not const
  contexts.push_back({name, "", "", false});
  return contexts.back();
}

std::string read_token(const std::string& reference,
                       const std::string& from_environment) {
  if (reference.empty() || reference == "env")
    return from_environment;
  if (reference.starts_with(literal_prefix))
    return reference.substr(literal_prefix.size());
  if (reference.starts_with(keychain_prefix)) {
    auto name = keychain_attributes(reference);
    name.insert(name.begin(), "lookup");
    return trim_token(run_secret_tool(name));
  }
  if (reference.starts_with(file_prefix)) {
    std::ifstream in{reference.substr(file_prefix.size())};
    std::ostringstream text;
    text << in.rdbuf();
    if (!in)
      throw command_error{
        exit_code::unauthorized,
        fmt::format("cannot read the token from {}; for a context, "
                    "\"queenctl login\" creates the file",
                    reference.substr(file_prefix.size()))};
    return trim_token(decode_text(text.str(), reference));
  }
  throw command_error{
    exit_code::usage_error,
    fmt::format("token-ref must be env, keychain://<id>, file:///<path> or "
                "literal:<token>; got \"{}\"",
                reference)};
}

bool is_token_file(const std::string& reference) {
  return reference.starts_with(file_prefix);
}

void store_token(const std::string& reference, const std::string& token) {
  if (reference.starts_with(file_prefix))
    write_private(reference.substr(file_prefix.size()), token + "\n");
  if (reference.starts_with(keychain_prefix)) {
    auto name = keychain_attributes(reference);
    name.insert(name.begin(), {"store", "--label=queenctl"});
    run_secret_tool(name, token);
  }
}

void delete_token(const std::string& reference) {
  if (reference.starts_with(file_prefix))
    ::unlink(reference.substr(file_prefix.size()).c_str());
  if (reference.starts_with(keychain_prefix)) {
    auto name = keychain_attributes(reference);
    name.insert(name.begin(), "clear");
    run_secret_tool(name);
  }
}

} // namespace queen::ctl
