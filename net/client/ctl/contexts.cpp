#include "net/client/ctl/contexts.hpp"

#include "net/client/ctl/arguments.hpp"
#include "net/client/ctl/encoding.hpp"
#include "net/client/ctl/yaml.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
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

bool starts(std::string_view text, std::string_view with) {
  return text.substr(0, with.size()) == with;
}

/// For its owner only; what was there stays until the new one is whole.
void write_private(const std::string& path, const std::string& text) {
  std::error_code none;
  auto folder = fs::path{path}.parent_path();
  if (!folder.empty() && fs::create_directories(folder, none))
    fs::permissions(folder, fs::perms::owner_all, none);
  auto fresh = path + ".new";
  auto fd =
    ::open(fresh.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  auto failed = [&] {
    return stop{exit_code::failed, fmt::format("Cannot write {}: {}.", path,
                                               std::strerror(errno))};
  };
  if (fd < 0)
    throw failed();
  auto written = ::write(fd, text.data(), text.size());
  ::close(fd);
  if (written != static_cast<ssize_t>(text.size()) ||
      std::rename(fresh.c_str(), path.c_str()) != 0)
    throw failed();
}

/// `secret-tool` speaks to the keychain of the desktop. What is secret goes
/// through its stdin, where no list of processes shows it.
std::string keychain(std::vector<std::string> arguments,
                     const std::string& input = "") {
  arguments.insert(arguments.begin(), "secret-tool");
  int to[2];
  int from[2];
  if (::pipe(to) != 0 || ::pipe(from) != 0)
    throw stop{exit_code::failed, "Cannot open a pipe."};
  auto child = ::fork();
  if (child == 0) {
    ::dup2(to[0], 0);
    ::dup2(from[1], 1);
    for (auto fd : {to[0], to[1], from[0], from[1]})
      ::close(fd);
    std::vector<char*> argv;
    for (auto& each : arguments)
      argv.push_back(each.data());
    argv.push_back(nullptr);
    ::execvp(argv[0], argv.data());
    ::_exit(127);
  }
  ::close(to[0]);
  ::close(from[1]);
  auto sent = ::write(to[1], input.data(), input.size());
  ::close(to[1]);
  std::string out;
  char part[4096];
  for (ssize_t got = 0; (got = ::read(from[0], part, sizeof part)) > 0;)
    out.append(part, static_cast<size_t>(got));
  ::close(from[0]);
  int status = 0;
  ::waitpid(child, &status, 0);
  if (sent < 0 || !WIFEXITED(status) || WEXITSTATUS(status) == 127)
    throw stop{exit_code::mistake,
               "The keychain needs the program secret-tool (Debian's package "
               "libsecret-tools). A token-ref of file:///<path> needs none."};
  if (WEXITSTATUS(status) != 0)
    throw stop{exit_code::refused, "The keychain has no such token."};
  return out;
}

std::vector<std::string> keychain_name(const std::string& reference) {
  return {"service", "queenctl", "id",
          reference.substr(keychain_prefix.size())};
}

std::string without_spaces(std::string token) {
  auto space = [](unsigned char c) { return c <= ' '; };
  token.erase(std::find_if_not(token.rbegin(), token.rend(), space).base(),
              token.end());
  token.erase(token.begin(),
              std::find_if_not(token.begin(), token.end(), space));
  return token;
}

} // namespace

config_file config_file::read(const std::string& path) {
  config_file out;
  out.path = path;
  std::ifstream in{path};
  if (!in) {
    if (errno != ENOENT && errno != ENOTDIR)
      throw stop{exit_code::mistake, fmt::format("Cannot read {}: {}.", path,
                                                 std::strerror(errno))};
    return out;
  }
  std::ostringstream text;
  text << in.rdbuf();
  auto documents = read_yaml(decode_text(text.str(), path), path);
  if (documents.empty())
    return out;
  auto& root = documents.front();
  out.current = client::text_at(root, "current-context");
  for (auto& each : client::list_at(root, "contexts").GetArray())
    out.contexts.push_back(
      {client::text_at(each, "name"), client::text_at(each, "server"),
       client::text_at(each, "token-ref"), client::flag_at(each, "insecure")});
  return out;
}

void config_file::write() const {
  json out{rapidjson::kObjectType};
  auto& room = out.GetAllocator();
  client::set(out, "current-context", current, room);
  json_value all{rapidjson::kArrayType};
  for (auto& each : contexts) {
    json_value one{rapidjson::kObjectType};
    client::set(one, "name", each.name, room);
    client::set(one, "server", each.server, room);
    client::set(one, "token-ref", each.token_ref, room);
    client::set(one, "insecure", json_value{each.insecure}, room);
    all.PushBack(one, room);
  }
  client::set(out, "contexts", std::move(all), room);
  write_private(path, write_yaml(out));
}

const context* config_file::find(const std::string& name) const {
  auto it = std::find_if(contexts.begin(), contexts.end(),
                         [&](auto& each) { return each.name == name; });
  return it == contexts.end() ? nullptr : &*it;
}

context& config_file::at(const std::string& name) {
  if (auto there = find(name))
    return const_cast<context&>(*there); // ours, found by a const search
  contexts.push_back({name, "", "", false});
  return contexts.back();
}

std::string read_token(const std::string& reference,
                       const std::string& from_environment) {
  if (reference.empty() || reference == "env")
    return from_environment;
  if (starts(reference, literal_prefix))
    return reference.substr(literal_prefix.size());
  if (starts(reference, keychain_prefix)) {
    auto name = keychain_name(reference);
    name.insert(name.begin(), "lookup");
    return without_spaces(keychain(name));
  }
  if (starts(reference, file_prefix)) {
    std::ifstream in{reference.substr(file_prefix.size())};
    std::ostringstream text;
    text << in.rdbuf();
    if (!in)
      throw stop{
        exit_code::refused,
        fmt::format("The token of this context should lie in {}, which "
                    "cannot be read. `queenctl login` writes it.",
                    reference.substr(file_prefix.size()))};
    return without_spaces(decode_text(text.str(), reference));
  }
  throw stop{
    exit_code::mistake,
    fmt::format("A token-ref is env, keychain://<id>, file:///<path> or "
                "literal:<token>, not \"{}\".",
                reference)};
}

void store_token(const std::string& reference, const std::string& token) {
  if (starts(reference, file_prefix))
    write_private(reference.substr(file_prefix.size()), token + "\n");
  if (starts(reference, keychain_prefix)) {
    auto name = keychain_name(reference);
    name.insert(name.begin(), {"store", "--label=queenctl"});
    keychain(name, token);
  }
}

void forget_token(const std::string& reference) {
  if (starts(reference, file_prefix))
    ::unlink(reference.substr(file_prefix.size()).c_str());
  if (starts(reference, keychain_prefix)) {
    auto name = keychain_name(reference);
    name.insert(name.begin(), "clear");
    keychain(name);
  }
}

} // namespace queen::ctl
