// What was measured: named figures, as a table for people and as JSON.

#pragma once

#include <string>
#include <utility>
#include <vector>

namespace queen::bench {

/// The unit ends the name: rate_per_s, p50_us, resident_mib.
using figures = std::vector<std::pair<std::string, double>>;

struct spread {
  std::string name;
  double least, median, most;
};
/// Every figure of any run. Where a run lacks one, as that of a thread that had
/// nothing to do, it is zero.
std::vector<spread> over_runs(const std::vector<figures>& runs);

/// Of several runs the median, least and most.
void print_table(const std::string& title, const std::vector<figures>& runs);
std::string to_json(const std::string& title, const figures& run);

} // namespace queen::bench
