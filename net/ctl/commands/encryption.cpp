// Commands that enable the encryption of all data, and report its state.

#include "net/ctl/command_context.hpp"

#include <fmt/format.h>

namespace queen::ctl {

namespace {

constexpr const char* encryption_path = "/api/v1/admin/encryption";
constexpr const char* plaintext_note =
  "names, ids and the filters of consumer groups are never encrypted "
  "(docs/encryption.md)";

int enable_encryption(command_context& ctx) {
  ctx.print_server_once();
  const auto response =
    ctx.post(encryption_path, std::string{R"({"all":true})"});
  ctx.out.outcome("encryption enabled for all data", response.body);
  ctx.out.note(plaintext_note);
  return 0;
}

bool has_stored_data(const json_value& counts) {
  const auto kinds = {"messages", "deadLetters", "timers", "values",
                      "replies",  "traces",      "texts"};
  return std::any_of(kinds.begin(), kinds.end(), [&](const char* kind) {
    return client::number_at(counts, kind, 0) > 0;
  });
}

/// The scan's keys, and a row for each kind of data that has no key.
json key_usage_rows(const json_value& scan) {
  json rows{rapidjson::kArrayType};
  auto& allocator = rows.GetAllocator();
  for (const auto& key : client::list_at(scan, "keys").GetArray())
    rows.PushBack(client::copy(key, allocator), allocator);
  for (const char* role : {"unidentified", "plaintext"})
    if (const auto* counts = client::find(scan, role);
        counts && has_stored_data(*counts)) {
      auto row = client::copy(*counts, allocator);
      client::set(row, "role", std::string{role}, allocator);
      client::set(row, "inUse", json_value{true}, allocator);
      rows.PushBack(row, allocator);
    }
  return rows;
}

std::vector<std::string> encryption_problems(const json_value& status,
                                             const json_value& rows) {
  std::vector<std::string> out;
  if (!client::flag_at(status, "all"))
    out.emplace_back(
      "new values are stored in plaintext; run `queenctl encryption enable`");
  for (const auto& row : rows.GetArray()) {
    const auto role = client::text_at(row, "role");
    const auto id = client::text_at(row, "id");
    if (role != "own" && client::flag_at(row, "inUse"))
      out.push_back(id.empty()
                      ? role + " data remains"
                      : fmt::format("the {} key {} is in use", role, id));
  }
  return out;
}

/// Waits a few seconds, which is enough for a small node.
std::vector<std::string> purge_problems(command_context& ctx) {
  constexpr int attempts_max = 20;
  client::request request{"POST", std::string{encryption_path} + "/purge"};
  request.patience = std::chrono::hours{24};
  for (int attempt = 1;; ++attempt) {
    const auto purge = ctx.send(request).body;
    std::vector<std::string> problems;
    for (const auto& place : client::list_at(purge, "remaining").GetArray())
      problems.push_back(
        fmt::format("plaintext may remain in {}",
                    place.IsString() ? place.GetString() : "the node's files"));
    if (problems.empty() || attempt == attempts_max ||
        command_context::interrupted)
      return problems;
    std::this_thread::sleep_for(milliseconds{50 * attempt});
  }
}

int show_encryption(command_context& ctx) {
  auto status = ctx.get(encryption_path).body;
  client::request request{"POST", std::string{encryption_path} + "/scan"};
  request.patience = std::chrono::hours{24};
  const auto scan = ctx.send(std::move(request)).body;
  const auto rows = key_usage_rows(scan);
  client::set(status, "scan", client::copy(scan, status.GetAllocator()),
              status.GetAllocator());
  ctx.out.object(status,
                 {{"Node", "scan.node"},
                  {"All data", "all"},
                  {"Rewrite done", "rewrite.done"},
                  {"Rewritten", "rewrite.rewritten", column::number}},
                 client::write_json(status));
  if (ctx.out.is_table() && !rows.Empty()) {
    ctx.out.line("");
    ctx.out.list(rows, {{"KEY", "id"},
                        {"ROLE", "role"},
                        {"MESSAGES", "messages", column::number},
                        {"DEAD", "deadLetters", column::number},
                        {"TIMERS", "timers", column::number},
                        {"VALUES", "values", column::number},
                        {"REPLIES", "replies", column::number},
                        {"TRACES", "traces", column::number},
                        {"TEXTS", "texts", column::number}});
  }
  auto problems = encryption_problems(status, rows);
  if (problems.empty())
    problems = purge_problems(ctx);
  for (const auto& problem : problems)
    ctx.out.note(problem);
  if (problems.empty() && ctx.out.is_table())
    ctx.out.line(fmt::format("\n{}", plaintext_note));
  return problems.empty() ? 0 : 1;
}

} // namespace

std::vector<command> encryption_commands() {
  return {
    {.name = "encryption", .help = "Manage encryption at rest"},
    {.name = "encryption enable",
     .help = "Encrypt all stored data except names and ids",
     .run = &enable_encryption,
     .details = "Every node needs QUEEN_ENCRYPTION_KEY. Encryption cannot be "
                "turned off again."},
    {.name = "encryption status",
     .help = "Count a node's stored data by encryption key",
     .run = &show_encryption,
     .details = "Reads all data of the node. Exits with 1 while plaintext, or "
                "another key than the node's own, is in use. After that it "
                "makes the node remove earlier plaintext from its files, and "
                "exits with 1 until that is done.",
     .any_level = true}};
}

} // namespace queen::ctl
