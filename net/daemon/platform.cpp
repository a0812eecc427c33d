#include "net/daemon/platform.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>

#include <unistd.h>

namespace queen::net {

namespace {

// Caches take 1.5 times QUEEN_MEMORY_MB. The rest of a limit is for requests,
// Raft logs, actors and the page cache.
constexpr uint64_t memory_limit_divisor = 4;
constexpr uint64_t derived_memory_mb_min = 64, derived_memory_mb_max = 2048;
constexpr uint64_t node_id_max = 65535;

uint64_t default_memory_mb(const config::cgroup_limits& limits) {
  const auto usual = config::settings{}.memory_mb;
  if (!limits.memory_bytes)
    return usual;
  // A limit that other processes share only ever lowers the default.
  return std::clamp(
    (*limits.memory_bytes >> 20) / memory_limit_divisor, derived_memory_mb_min,
    limits.has_own_memory_limit ? derived_memory_mb_max : usual);
}

/// `queen-0.example.org` is node 1, because ordinals start at 0 and ids at 1.
result<uint64_t> node_id_of_host(const std::string& host_name) {
  const auto label = host_name.substr(0, host_name.find('.'));
  const auto dash = label.rfind('-');
  const auto* end = label.data() + label.size();
  uint64_t ordinal = 0;
  if (dash != std::string::npos) {
    const auto parsed = std::from_chars(label.data() + dash + 1, end, ordinal);
    if (parsed.ec == std::errc{} && parsed.ptr == end && ordinal < node_id_max)
      return ordinal + 1;
  }
  return error{errc::bad_setting,
               fmt::format("QUEEN_RAFT_NODE_ID_FROM_HOSTNAME=true: the host "
                           "name \"{}\" must end with an ordinal from 0 to {}, "
                           "as in queen-0",
                           host_name, node_id_max - 1)};
}

} // namespace

platform this_platform() {
  std::array<char, 256> name{};
  (void)::gethostname(name.data(), name.size() - 1); // Linux allows 64 bytes
  return {name.data(), config::own_cgroup_limits()};
}

result<config::settings> load_settings(const config::environment& variables,
                                       const platform& host) {
  auto settings = TRY(config::read_settings(variables));
  if (!variables.contains("QUEEN_MEMORY_MB"))
    settings.memory_mb = default_memory_mb(host.limits);
  if (settings.node_id_from_hostname) {
    if (settings.raft_node_id != 0)
      return error{errc::bad_setting,
                   "QUEEN_RAFT_NODE_ID and QUEEN_RAFT_NODE_ID_FROM_HOSTNAME "
                   "are both set; remove one"};
    settings.raft_node_id = TRY(node_id_of_host(host.host_name));
  }
  return settings;
}

std::vector<std::string> changed_settings(const config::settings& settings) {
  const auto defaults = config::effective({});
  auto lines = config::effective(settings);
  std::erase_if(lines, [&](const std::string& line) {
    return std::ranges::contains(defaults, line);
  });
  return lines;
}

} // namespace queen::net
