#include "net/client/ctl/checks.hpp"

#include "config/settings.hpp"
#include "net/client/ctl/settings_file.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <set>

namespace queen::ctl {

using client::flag_at;
using client::number_at;
using client::text_at;
using state = finding::state;

namespace {

/// Leases are timed by one clock, but people read times of all nodes.
constexpr double clock_seconds_max = 2;
/// Below the limit by so many percent: time to act before writes are refused.
constexpr double disk_margin_percent = 10;
/// What a learner may lack to get a vote; who lacks more is not up to date.
constexpr double lag_entries_max = 1000;

void check_health(const client::json& health, std::vector<finding>& out) {
  auto status = text_at(health, "status");
  if (status == "healthy")
    out.push_back(
      {state::ok, "health",
       fmt::format("healthy, version {}", text_at(health, "version")), ""});
  else
    out.push_back({state::wrong, "health", text_at(health, "reason"),
                   "Its log says more; the other nodes may serve."});
  if (text_at(health, "clock") == "manual")
    out.push_back({state::warning, "clock",
                   "time stands still until a test moves it",
                   "Start the node without QUEEN_CLOCK=manual."});
  auto ready = client::find(health, "raft.storageReady");
  if (ready && ready->IsFalse())
    out.push_back({state::wrong, "disk", "writes that grow are refused",
                   "Free space, switch on retention (queenctl queue configure "
                   "--retention), or raise QUEEN_RAFT_DISK_HIGH_PCT."});
  if (auto why = text_at(health, "raft.apply.failure"); !why.empty())
    out.push_back(
      {state::wrong, "log", "applying has stopped: " + why,
       "Restart the node; when it comes again, replace its data by a "
       "new member's copy."});
}

void check_disk(const client::json_value& member, const std::string& name,
                std::vector<finding>& out) {
  auto disk = client::find(member, "host.disk");
  if (!disk)
    return;
  auto used = number_at(*disk, "usedPct");
  auto high = number_at(*disk, "highPct", 100);
  auto text =
    fmt::format("{}: {:.0f}% used, writes stop at {:.0f}%", name, used, high);
  if (flag_at(*disk, "writesRefused") || used >= high)
    out.push_back({state::wrong, "disk", text,
                   "Free space, or raise QUEEN_RAFT_DISK_HIGH_PCT."});
  else if (used >= high - disk_margin_percent)
    out.push_back(
      {state::warning, "disk", text, "Add space before it is full."});
  else
    out.push_back({state::ok, "disk", text, ""});
}

void check_members(const client::json& all, std::vector<finding>& out) {
  std::set<std::string> versions;
  size_t voters = 0;
  size_t there = 0;
  for (auto& each : client::list_at(all, "members").GetArray()) {
    auto name = text_at(each, "hostname");
    if (name.empty())
      name = "node " + text_at(each, "nodeId");
    auto votes = text_at(each, "role") != "learner";
    voters += votes ? 1 : 0;
    if (!flag_at(each, "reachable")) {
      out.push_back(
        {state::wrong, "peers",
         fmt::format("{} does not answer: {}", name, text_at(each, "error")),
         "Start it, or remove it: queenctl cluster remove " +
           text_at(each, "nodeId")});
      continue;
    }
    there += votes ? 1 : 0;
    versions.insert(text_at(each, "version"));
    if (auto lag = number_at(each, "lagEntries"); lag > lag_entries_max)
      out.push_back({state::warning, "peers",
                     fmt::format("{} is {:.0f} entries behind", name, lag),
                     "Wait until it has caught up before you stop another."});
    check_disk(each, name, out);
  }
  if (versions.size() > 1)
    out.push_back({state::warning, "versions",
                   fmt::format("the nodes run {}", fmt::join(versions, ", ")),
                   "Upgrade the older ones; new functions wait for them."});
  if (voters > 1 && there <= voters / 2 + 1 && there < voters)
    out.push_back(
      {state::wrong, "peers",
       fmt::format("{} of {} voters answer: one more that stops ends "
                   "all writes",
                   there, voters),
       "Bring the missing ones back first."});
  else if (voters > 1)
    out.push_back({state::ok, "peers",
                   fmt::format("{} of {} voters answer", there, voters), ""});
  if (voters > 0 && voters % 2 == 0)
    out.push_back({state::warning, "peers",
                   fmt::format("{} voters bear no more failures than {}",
                               voters, voters - 1),
                   "Three or five are best."});
}

} // namespace

std::vector<finding> examine(const facts& about) {
  std::vector<finding> out;
  if (!about.unreachable.empty() || !about.health) {
    out.push_back({state::wrong, "health", about.unreachable,
                   "Is queend running there, and is the address right?"});
    return out;
  }
  check_health(*about.health, out);
  if (about.members)
    check_members(*about.members, out);
  else
    out.push_back({state::warning, "peers",
                   "not looked at: this broker does not tell, or not to you",
                   ""});
  if (about.clock_ahead) {
    auto off = std::abs(*about.clock_ahead);
    if (off > clock_seconds_max)
      out.push_back(
        {state::wrong, "clock",
         fmt::format("{:.0f} s {} this machine's", off,
                     *about.clock_ahead > 0 ? "ahead of" : "behind"),
         "Synchronise both clocks (timedatectl set-ntp true)."});
    else
      out.push_back({state::ok, "clock", "as this machine's", ""});
  }
  auto open = about.identity && flag_at(*about.identity, "standalone") &&
              text_at(*about.identity, "user") == "standalone";
  if (open && !about.loopback)
    out.push_back({state::warning, "settings",
                   "whoever reaches this address may read and write everything",
                   "Set JWT_ENABLED=true with a key, or QUEEN_BIND_ADDR to an "
                   "address that only your own machines reach."});
  if (!about.tls && !about.loopback)
    out.push_back({state::warning, "settings",
                   "tokens and messages cross the network unencrypted",
                   "Set QUEEN_TLS_CERT and QUEEN_TLS_KEY."});
  return out;
}

/// The node itself warns only about unknown names that start with QUEEN_.
static void check_names(const config::environment& variables,
                        const std::vector<std::string>& warnings,
                        std::vector<finding>& out) {
  std::set<std::string> known{
    "TZ",   "TZDIR",       "LANG",          "PATH",
    "HOME", "MALLOC_CONF", "SSL_CERT_FILE", "SSL_CERT_DIR"};
  for (auto& line : config::effective({}))
    known.insert(line.substr(0, line.find('=')));
  for (auto& warning : warnings)
    known.insert(warning.substr(0, warning.find(' ')));
  for (auto& [name, value] : variables)
    if (known.count(name) == 0 && !name.starts_with("QUEEN_") &&
        !name.ends_with("_FILE"))
      out.push_back({state::warning, "settings",
                     name + " is not a setting of the broker and is ignored",
                     "Check its spelling; queend --help lists the settings."});
}

std::vector<finding> examine_settings(const std::string& text,
                                      const settings_validator& validate) {
  auto file = parse_settings_file(text);
  auto out = std::move(file.findings);
  auto read = config::read_settings(file.variables);
  if (!read) {
    out.push_back({state::wrong, "settings", read.reason().detail,
                   "The node does not start until this is fixed."});
    return out;
  }
  check_names(file.variables, read->warnings, out);
  if (validate)
    for (auto& found : validate(file.variables))
      if (std::count(read->warnings.begin(), read->warnings.end(),
                     found.what) == 0)
        out.push_back(found);
  for (auto& warning : read->warnings)
    out.push_back({state::warning, "settings", warning, ""});
  std::error_code none;
  auto folder = read->directory;
  if (!std::filesystem::exists(folder, none))
    out.push_back({state::ok, "settings",
                   fmt::format("{} will be made at the first start", folder),
                   ""});
  else if (auto space = std::filesystem::space(folder, none); !none) {
    auto used = 100.0 * static_cast<double>(space.capacity - space.available) /
                static_cast<double>(std::max<uintmax_t>(space.capacity, 1));
    auto high = static_cast<double>(read->disk_high_percent);
    out.push_back({used >= high ? state::wrong : state::ok, "disk",
                   fmt::format("{}: {:.0f}% used, writes stop at {:.0f}%",
                               folder, used, high),
                   used >= high ? "Free space on this disk." : ""});
  }
  if (out.empty())
    out.push_back({state::ok, "settings", "all can be used", ""});
  return out;
}

} // namespace queen::ctl
