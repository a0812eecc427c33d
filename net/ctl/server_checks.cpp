#include "net/ctl/server_checks.hpp"

#include "config/settings.hpp"
#include "net/ctl/settings_file.hpp"
#include "net/sdk/cpp/level_gate.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <set>

namespace queen::ctl {

using client::flag_at;
using client::number_at;
using client::text_at;
using severity = check_result::severity;

namespace {

/// Leases use a single clock, but operators compare timestamps across nodes.
constexpr double clock_skew_max_s = 2;
/// Warn this many percentage points before writes are rejected.
constexpr double disk_margin_percent = 10;
/// The maximum lag at which a learner can be promoted. A member that lags more
/// is reported as behind.
constexpr double lag_entries_max = 1000;

void check_health(const client::json& health,
                  std::vector<check_result>& results) {
  auto status = text_at(health, "status");
  if (status == "healthy")
    results.push_back(
      {severity::ok, "health",
       fmt::format("healthy, version {}", text_at(health, "version")), ""});
  else
    results.push_back(
      {severity::error, "health", text_at(health, "reason"),
       "Check the node's log; other nodes may still be serving."});
  if (const auto level = number_at(health, "raft.clusterVersion");
      level > 0 && level < client::required_level)
    results.push_back(
      {severity::warning, "versions",
       fmt::format("the cluster is at format level {:.0f}, and the SDKs need "
                   "level {}",
                   level, client::required_level),
       fmt::format("Once every node runs 0.12.0: queenctl cluster format {}",
                   client::required_level)});
  if (text_at(health, "clock") == "manual")
    results.push_back(
      {severity::warning, "clock",
       "the manual test clock is enabled; time does not advance",
       "Start the node without QUEEN_CLOCK=manual."});
  auto ready = client::find(health, "raft.storageReady");
  if (ready && ready->IsFalse())
    results.push_back(
      {severity::error, "disk", "disk limit reached: pushes are rejected",
       "Free disk space, enable retention (queenctl queue configure "
       "--retention), or raise QUEEN_RAFT_DISK_HIGH_PCT."});
  if (auto failure = text_at(health, "raft.apply.failure"); !failure.empty())
    results.push_back({severity::error, "log",
                       "the node has stopped applying the log: " + failure,
                       "Restart the node. If the error recurs, replace it with "
                       "a new member that has an empty data directory."});
}

void check_disk(const client::json_value& member, const std::string& name,
                std::vector<check_result>& results) {
  auto disk = client::find(member, "host.disk");
  if (!disk)
    return;
  auto used = number_at(*disk, "usedPct");
  auto high = number_at(*disk, "highPct", 100);
  auto text =
    fmt::format("{}: {:.0f}% used, writes stop at {:.0f}%", name, used, high);
  if (flag_at(*disk, "writesRefused") || used >= high)
    results.push_back({severity::error, "disk", text,
                       "Free space, or raise QUEEN_RAFT_DISK_HIGH_PCT."});
  else if (used >= high - disk_margin_percent)
    results.push_back({severity::warning, "disk", text,
                       "Add disk space before the limit is reached."});
  else
    results.push_back({severity::ok, "disk", text, ""});
}

void check_members(const client::json& response,
                   std::vector<check_result>& results) {
  std::set<std::string> versions;
  size_t voters = 0;
  size_t reachable_voters = 0;
  for (auto& member : client::list_at(response, "members").GetArray()) {
    auto name = text_at(member, "hostname");
    if (name.empty())
      name = "node " + text_at(member, "nodeId");
    auto is_voter = text_at(member, "role") != "learner";
    voters += is_voter ? 1 : 0;
    if (!flag_at(member, "reachable")) {
      results.push_back(
        {severity::error, "peers",
         fmt::format("{} is unreachable: {}", name, text_at(member, "error")),
         "Start the node, or remove it: queenctl cluster remove " +
           text_at(member, "nodeId")});
      continue;
    }
    reachable_voters += is_voter ? 1 : 0;
    versions.insert(text_at(member, "version"));
    if (is_voter && flag_at(member, "lagging"))
      results.push_back({severity::error, "peers",
                         fmt::format("{} lacks committed entries, so it does "
                                     "not count towards a majority",
                                     name),
                         "Stop no other node. If this lasts, check its log and "
                         "its disk space."});
    else if (auto lag = number_at(member, "lagEntries"); lag > lag_entries_max)
      results.push_back(
        {severity::warning, "peers",
         fmt::format("{} is {:.0f} entries behind", name, lag),
         "Wait for it to catch up before stopping another node."});
    check_disk(member, name, results);
  }
  if (versions.size() > 1)
    results.push_back({severity::warning, "versions",
                       fmt::format("nodes run different versions: {}",
                                   fmt::join(versions, ", ")),
                       "Upgrade the older nodes."});
  if (voters > 1 && reachable_voters <= voters / 2 + 1 &&
      reachable_voters < voters)
    results.push_back(
      {severity::error, "peers",
       fmt::format(
         "{} of {} voters are reachable: no further failure can be tolerated",
         reachable_voters, voters),
       "Restore the unreachable nodes before any other maintenance."});
  else if (voters > 1)
    results.push_back(
      {severity::ok, "peers",
       fmt::format("{} of {} voters are reachable", reachable_voters, voters),
       ""});
  if (voters > 0 && voters % 2 == 0)
    results.push_back(
      {severity::warning, "peers",
       fmt::format("{} voters tolerate no more failures than {}", voters,
                   voters - 1),
       "Use an odd number of voters, such as 3 or 5."});
}

/// The list of members shows neither of these faults.
void check_alerts(const client::json& response,
                  std::vector<check_result>& results) {
  for (auto& alert : client::list_at(response, "needs").GetArray())
    if (auto rule = text_at(alert, "rule");
        rule == "disk-stalled" || rule == "link-down")
      results.push_back({severity::error, "peers", text_at(alert, "title"),
                         text_at(alert, "why")});
}

} // namespace

std::vector<check_result> check_node(const node_facts& facts) {
  std::vector<check_result> results;
  if (!facts.connection_error.empty() || !facts.health) {
    results.push_back({severity::error, "health", facts.connection_error,
                       "Check the address and that queend is running."});
    return results;
  }
  check_health(*facts.health, results);
  if (facts.members)
    check_members(*facts.members, results);
  else
    results.push_back({severity::warning, "peers",
                       "not checked: the broker does not report its members, "
                       "or the token lacks permission",
                       ""});
  if (facts.alerts)
    check_alerts(*facts.alerts, results);
  else if (facts.members)
    results.push_back({severity::warning, "peers",
                       "stalled disks and failed links not checked: the broker "
                       "does not report alerts, or the token lacks permission",
                       ""});
  if (facts.clock_skew_s) {
    auto skew_s = std::abs(*facts.clock_skew_s);
    if (skew_s > clock_skew_max_s)
      results.push_back(
        {severity::error, "clock",
         fmt::format("{:.0f} s {} the local clock", skew_s,
                     *facts.clock_skew_s > 0 ? "ahead of" : "behind"),
         "Synchronize both clocks (timedatectl set-ntp true)."});
    else
      results.push_back(
        {severity::ok, "clock", "in sync with the local clock", ""});
  }
  auto auth_disabled =
    facts.identity && text_at(*facts.identity, "user") == "standalone";
  if (auth_disabled && !facts.loopback)
    results.push_back({severity::warning, "settings",
                       "authentication is off: any client that reaches this "
                       "address can read and write everything",
                       "Replace QUEEN_ALLOW_ANONYMOUS with a key for tokens, "
                       "such as JWT_SECRET."});
  if (!facts.tls && !facts.loopback)
    results.push_back({severity::warning, "settings",
                       "TLS is off: tokens and messages are sent unencrypted",
                       "Set QUEEN_TLS_CERT and QUEEN_TLS_KEY."});
  return results;
}

/// The node itself warns only about unknown names that start with QUEEN_.
static void check_names(const config::environment& variables,
                        const std::vector<std::string>& warnings,
                        std::vector<check_result>& results) {
  std::set<std::string> known{
    "TZ",   "TZDIR",       "LANG",          "PATH",
    "HOME", "MALLOC_CONF", "SSL_CERT_FILE", "SSL_CERT_DIR"};
  // The node has checked that these former settings say what is true.
  known.insert({"JWT_ENABLED", "JWT_REQUIRE_SCOPE"});
  for (auto& line : config::effective({}))
    known.insert(line.substr(0, line.find('=')));
  for (auto& warning : warnings)
    known.insert(warning.substr(0, warning.find(' ')));
  for (auto& [name, value] : variables)
    if (known.count(name) == 0 && !name.starts_with("QUEEN_") &&
        !name.ends_with("_FILE"))
      results.push_back(
        {severity::warning, "settings",
         name + " is not a broker setting and is ignored",
         "Check its spelling; queend --help lists the settings."});
}

std::vector<check_result> check_settings(const std::string& text,
                                         const settings_validator& validate) {
  auto file = parse_settings_file(text);
  auto results = std::move(file.findings);
  auto settings = config::read_settings(file.variables);
  if (!settings) {
    results.push_back({severity::error, "settings", settings.reason().detail,
                       "The node will not start until this is fixed."});
    return results;
  }
  check_names(file.variables, settings->warnings, results);
  if (validate)
    for (auto& result : validate(file.variables))
      if (std::count(settings->warnings.begin(), settings->warnings.end(),
                     result.message) == 0)
        results.push_back(result);
  for (auto& warning : settings->warnings)
    results.push_back({severity::warning, "settings", warning, ""});
  std::error_code ec;
  auto directory = settings->directory;
  if (!std::filesystem::exists(directory, ec))
    results.push_back(
      {severity::ok, "settings",
       fmt::format("{} will be created on first start", directory), ""});
  else if (auto space = std::filesystem::space(directory, ec); !ec) {
    auto used = 100.0 * static_cast<double>(space.capacity - space.available) /
                static_cast<double>(std::max<uintmax_t>(space.capacity, 1));
    auto high = static_cast<double>(settings->disk_high_percent);
    results.push_back({used >= high ? severity::error : severity::ok, "disk",
                       fmt::format("{}: {:.0f}% used, writes stop at {:.0f}%",
                                   directory, used, high),
                       used >= high ? "Free space on this disk." : ""});
  }
  if (results.empty())
    results.push_back({severity::ok, "settings", "all settings are valid", ""});
  return results;
}

} // namespace queen::ctl
