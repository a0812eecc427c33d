#include "config/cgroup.hpp"

#include <algorithm>
#include <charconv>
#include <fstream>
#include <sstream>
#include <string_view>
#include <vector>

namespace queen::config {

namespace {

// cgroup v1 reports "no limit" as a number close to 2^63.
constexpr uint64_t unlimited_memory_min = uint64_t{1} << 62;

std::vector<std::string> split_at(const std::string& content, char separator) {
  std::vector<std::string> out;
  std::istringstream in{content};
  for (std::string part; std::getline(in, part, separator);)
    out.push_back(std::move(part));
  return out;
}

bool lists_controller(const std::string& list, const std::string& controller) {
  const auto names = split_at(list, ',');
  return std::ranges::contains(names, controller);
}

/// Empty for "max", "-1" and anything else that does not start with a digit.
std::optional<uint64_t> leading_number(std::string_view content) {
  uint64_t value = 0;
  const auto parsed =
    std::from_chars(content.data(), content.data() + content.size(), value);
  return parsed.ec == std::errc{} ? std::optional{value} : std::nullopt;
}

void tighten(std::optional<uint64_t>& limit, std::optional<uint64_t> other) {
  if (other && (!limit || *other < *limit))
    limit = other;
}

/// The process's path in the hierarchy of a v1 controller. An empty controller
/// selects v2.
std::optional<std::string> cgroup_path(const std::string& memberships,
                                       const std::string& controller) {
  for (const auto& line : split_at(memberships, '\n')) {
    const auto first = line.find(':'), second = line.find(':', first + 1);
    if (second == std::string::npos)
      continue;
    const auto controllers = line.substr(first + 1, second - first - 1);
    if (controller.empty() ? controllers.empty()
                           : lists_controller(controllers, controller))
      return line.substr(second + 1);
  }
  return std::nullopt;
}

/// The directories of the process's cgroup and of its ancestors, in that order.
std::vector<std::string> cgroup_directories(const file_reader& read,
                                            const std::string& controller) {
  const auto path = cgroup_path(read("/proc/self/cgroup"), controller);
  if (!path || path->starts_with("/.."))
    return {}; // not in this hierarchy, or outside the cgroup namespace
  for (const auto& line : split_at(read("/proc/self/mountinfo"), '\n')) {
    // id parent device root mount-point ... - type source options
    const auto fields = split_at(line, ' ');
    if (fields.size() < 10)
      continue;
    const auto& type = fields[fields.size() - 3];
    if (controller.empty()
          ? type != "cgroup2"
          : type != "cgroup" || !lists_controller(fields.back(), controller))
      continue;
    // A container may have only its own subtree mounted.
    const auto root = fields[3] == "/" ? std::string{} : fields[3];
    if (*path != root && !path->starts_with(root + "/"))
      continue;
    std::vector<std::string> out;
    for (auto rest = path->substr(root.size()); rest.size() > 1;
         rest.erase(rest.rfind('/')))
      out.push_back(fields[4] + rest);
    out.push_back(fields[4]);
    return out;
  }
  return {};
}

std::optional<uint64_t> quota_cores(std::string_view quota,
                                    std::string_view period) {
  const auto quota_us = leading_number(quota),
             period_us = leading_number(period);
  if (!quota_us || !period_us || *period_us == 0)
    return std::nullopt;
  return std::max<uint64_t>(1, (*quota_us + *period_us - 1) / *period_us);
}

/// Counts a list such as "0-3,8".
std::optional<uint64_t> cpuset_cores(const std::string& list) {
  uint64_t count = 0;
  for (const auto& range : split_at(list, ',')) {
    const auto first = leading_number(range);
    // Without a dash this reads the first number again.
    const auto last = leading_number(range.substr(range.find('-') + 1));
    if (first && last && *last >= *first)
      count += *last - *first + 1;
  }
  return count != 0 ? std::optional{count} : std::nullopt;
}

void read_memory_limits(const file_reader& read,
                        const std::vector<std::string>& directories,
                        const char* file, cgroup_limits& limits) {
  for (const auto& directory : directories) {
    const auto bytes = leading_number(read(directory + file));
    if (!bytes || *bytes >= unlimited_memory_min)
      continue;
    tighten(limits.memory_bytes, bytes);
    if (&directory == &directories.front())
      limits.has_own_memory_limit = true;
  }
}

} // namespace

cgroup_limits read_cgroup_limits(const file_reader& read) {
  cgroup_limits out;
  const auto unified = cgroup_directories(read, "");
  for (const auto& directory : unified) {
    const auto quota = read(directory + "/cpu.max"); // "<quota> <period>"
    if (const auto space = quota.find(' '); space != std::string::npos)
      tighten(out.cores, quota_cores(quota, quota.substr(space + 1)));
    tighten(out.cores,
            cpuset_cores(read(directory + "/cpuset.cpus.effective")));
  }
  for (const auto& directory : cgroup_directories(read, "cpu"))
    tighten(out.cores, quota_cores(read(directory + "/cpu.cfs_quota_us"),
                                   read(directory + "/cpu.cfs_period_us")));
  for (const auto& directory : cgroup_directories(read, "cpuset"))
    tighten(out.cores, cpuset_cores(read(directory + "/cpuset.cpus")));
  read_memory_limits(read, unified, "/memory.max", out);
  read_memory_limits(read, unified, "/memory.high", out);
  read_memory_limits(read, cgroup_directories(read, "memory"),
                     "/memory.limit_in_bytes", out);
  return out;
}

cgroup_limits own_cgroup_limits() {
  return read_cgroup_limits([](const std::string& path) {
    std::ostringstream content;
    content << std::ifstream{path}.rdbuf();
    return content.str();
  });
}

} // namespace queen::config
