#include "bench/load/report.hpp"

#include <algorithm>
#include <map>

#include <fmt/format.h>

namespace queen::bench {

namespace {

std::string text_of(double value) {
  return value < 100 ? fmt::format("{:.2f}", value)
                     : fmt::format("{:.0f}", value);
}

} // namespace

std::vector<spread> over_runs(const std::vector<figures>& runs) {
  std::vector<spread> out;
  std::map<std::string, std::vector<double>> by_name;
  for (auto& run : runs)
    for (auto& [name, value] : run) {
      if (by_name[name].empty())
        out.push_back({name, 0, 0, 0});
      by_name[name].push_back(value);
    }
  for (auto& one : out) {
    auto& values = by_name[one.name];
    values.resize(runs.size());
    std::sort(values.begin(), values.end());
    one = {one.name, values.front(), values[values.size() / 2], values.back()};
  }
  return out;
}

void print_table(const std::string& title, const std::vector<figures>& runs) {
  fmt::print("{}\n", title);
  for (auto& [name, least, median, most] : over_runs(runs)) {
    fmt::print("  {:<24}{:>12}", name, text_of(median));
    if (runs.size() > 1)
      fmt::print("   {} to {}", text_of(least), text_of(most));
    fmt::print("\n");
  }
  std::fflush(stdout);
}

std::string to_json(const std::string& title, const figures& run) {
  auto out = fmt::format("{{\"run\":\"{}\"", title);
  for (auto& [name, value] : run)
    out += fmt::format(",\"{}\":{:.2f}", name, value);
  return out + "}\n";
}

} // namespace queen::bench
