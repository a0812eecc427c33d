#include "net/ctl/suggested_command.hpp"

#include "net/ctl/terminal_text.hpp"
#include "net/sdk/cpp/address.hpp"
#include "net/sdk/cpp/json.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <vector>

namespace queen::ctl {

namespace {

/// Maps a route to a command. `:0` and `:1` are path parameters; `{x}` is a
/// query parameter or body field. A flag whose value is absent is omitted.
struct route_command {
  std::string_view method, path, command;
  std::string_view required_body = {};
};
constexpr route_command route_commands[] = {
  {"GET", "/api/v1/consumer-groups", "lag"},
  {"GET", "/api/v1/consumer-groups/lagging",
   "cg lag --min-seconds={minLagSeconds}"},
  {"GET", "/api/v1/consumer-groups/:0", "cg describe :0"},
  {"DELETE", "/api/v1/consumer-groups/:0", "cg delete :0"},
  {"DELETE", "/api/v1/consumer-groups/:0/queues/:1", "cg delete :0 --queue=:1"},
  {"GET", "/api/v1/consumer-groups/:0/queues/:1/flow", "cg flow :0 :1"},
  {"POST", "/api/v1/consumer-groups/:0/queues/:1/pause", "cg resume :0 :1",
   R"({"paused":false})"},
  {"GET", "/api/v1/resources/queues/:0", "queue describe :0"},
  {"GET", "/api/v1/resources/queues", "queue list"},
  {"GET", "/api/v1/resources/queues/:0/depth",
   "queue depth :0 --group={group}"},
  {"GET", "/api/v1/resources/partitions", "partition list {queue}"},
  {"GET", "/api/v1/dlq",
   "dlq list --queue={queue} --cg={consumerGroup} --signature={signature}"},
  {"POST", "/api/v1/dlq/replay",
   "dlq redrive --queue={queue} --cg={consumerGroup} --partition={partition} "
   "--signature={signature} --from={from} --to={to}"},
  {"GET", "/api/v1/analytics/dlq-signatures", "dlq kinds --queue={queue}"},
  {"GET", "/api/v1/messages",
   "messages list --queue={queue} --partition={partition} --status={status}"},
  {"GET", "/api/v1/jobs/:0",
   "job list :0 --status={status} --cg={consumerGroup}"},
  {"GET", "/api/v1/timers", "timers list"},
  {"GET", "/api/v1/timers/:0", "timers list :0"},
  {"POST", "/api/v1/timers/:0/:1", "timers fire :0 :1"},
  {"DELETE", "/api/v1/timers/:0/:1", "timers cancel :0 :1"},
  {"GET", "/api/v1/raft/members", "cluster status"},
  {"GET", "/api/v1/system/raft/membership", "cluster members"},
  {"GET", "/api/v1/admin/groups", "actors groups"},
  {"GET", "/api/v1/admin/tree", "actors tree"},
  {"POST", "/api/v1/admin/format", "cluster format {level}"},
  {"GET", "/api/v1/workers", "workers {queue} --cg={group}"},
  {"GET", "/api/v1/events", "events --queue={queue} --kind={kind}"},
  {"GET", "/health", "ping"},
};

std::vector<std::string_view> split(std::string_view text, char separator) {
  std::vector<std::string_view> out;
  for (;;) {
    auto end = text.find(separator);
    out.push_back(text.substr(0, end));
    if (end == text.npos)
      return out;
    text.remove_prefix(end + 1);
  }
}

/// Returns the path parameters, or nullopt if `path` does not match.
std::optional<std::vector<std::string>> match(std::string_view pattern,
                                              std::string_view path) {
  auto pattern_segments = split(pattern, '/');
  auto path_segments = split(path, '/');
  if (pattern_segments.size() != path_segments.size())
    return std::nullopt;
  std::vector<std::string> out;
  for (size_t i = 0; i < pattern_segments.size(); ++i)
    if (!pattern_segments[i].empty() && pattern_segments[i][0] == ':')
      out.push_back(client::percent_decode(path_segments[i]));
    else if (pattern_segments[i] != path_segments[i])
      return std::nullopt;
  return out;
}

std::string find_parameter(std::string_view name, std::string_view query,
                           const std::optional<client::json>& body) {
  for (auto part : split(query, '&'))
    if (auto equals = part.find('=');
        part.substr(0, equals) == name && equals != part.npos)
      return client::percent_decode(part.substr(equals + 1));
  return body ? client::text_at(*body, name) : "";
}

/// The flags without a value that restrict a replay.
std::string replay_switches(const client::json& body) {
  std::string out;
  if (client::find(body, "signature") &&
      client::text_at(body, "signature").empty())
    out += " --without-error";
  return client::flag_at(body, "dryRun") ? out + " --dry-run" : out;
}

} // namespace

std::string shell_quote(std::string_view text) {
  auto is_safe = [](unsigned char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
           (c >= '0' && c <= '9') ||
           std::string_view{"-_./:=@%+,"}.find(static_cast<char>(c)) !=
             std::string_view::npos;
  };
  if (!text.empty() && std::all_of(text.begin(), text.end(), is_safe))
    return std::string{text};
  // Write control characters as escapes, so that the command is safe to print
  // and paste.
  if (escape_for_terminal(text) != text) {
    std::string out = "$'";
    for (unsigned char c : text)
      out += c < 0x20 || c >= 0x7f || c == '\'' || c == '\\'
               ? fmt::format("\\x{:02x}", c)
               : std::string(1, static_cast<char>(c));
    return out + "'";
  }
  std::string out = "'";
  for (char c : text)
    out += c == '\'' ? std::string{"'\\''"} : std::string(1, c);
  return out + "'";
}

std::string command_line(const std::vector<std::string>& words,
                         std::string_view flags) {
  std::string before, after;
  for (const auto& word : words) {
    if (after.empty() && word.starts_with('-'))
      after = " --";
    (after.empty() ? before : after) += " " + shell_quote(word);
  }
  return fmt::format("queenctl{}{}{}", before, flags, after);
}

std::string suggested_command(std::string_view method, std::string_view target,
                              std::string_view body, std::string_view flags) {
  auto query_start = target.find('?');
  auto path = target.substr(0, query_start);
  auto query = query_start == target.npos ? "" : target.substr(query_start + 1);
  auto json = body.empty() ? std::nullopt : client::read_json(body);
  for (auto& route : route_commands) {
    auto names =
      route.method == method ? match(route.path, path) : std::nullopt;
    if (!names || (!route.required_body.empty() && route.required_body != body))
      continue;
    std::vector<std::string> words;
    std::string own_flags;
    for (auto word : split(route.command, ' ')) {
      auto placeholder = word.find_first_of("{:");
      if (placeholder == word.npos) {
        if (word.starts_with('-'))
          own_flags += " " + std::string{word};
        else
          words.emplace_back(word);
        continue;
      }
      auto value =
        word[placeholder] == ':'
          ? names->at(static_cast<size_t>(word[placeholder + 1] - '0'))
          : find_parameter(
              word.substr(placeholder + 1, word.size() - placeholder - 2),
              query, json);
      if (word[placeholder] != ':' && value.empty())
        continue;
      if (placeholder == 0)
        words.push_back(value);
      else
        own_flags +=
          " " + std::string{word.substr(0, placeholder)} + shell_quote(value);
    }
    if (json && path == "/api/v1/dlq/replay")
      own_flags += replay_switches(*json);
    return command_line(words, own_flags.append(flags));
  }
  auto out =
    fmt::format("curl -X {} \"$QUEEN_SERVER\"{}", method, shell_quote(target));
  return body.empty() ? out : out + " -d " + shell_quote(body);
}

} // namespace queen::ctl
