#include "actors/diagnostics/rules/upgrade_rules.hpp"

#include "actors/diagnostics/rules/wording.hpp"

#include <fmt/format.h>

namespace queen::actors::diagnostics {

// Below the serving level, a node has not learned the cluster's level yet.
bool awaits_raise(const facts& input) {
  return input.level >= serving_level && input.level < newest_level;
}

void find_pending_raise(const facts& input, std::vector<finding>& out) {
  if (!awaits_raise(input))
    return;
  const auto target = std::to_string(newest_level);
  finding alert;
  alert.title = fmt::format("The cluster is still at format level {}",
                            unsigned{input.level});
  alert.explanation = fmt::format(
    "It behaves as {0} does, and can return to that release. The SDKs of {1} "
    "need level {2}. Raise the level once every node runs {1}. That cannot be "
    "undone, and the workers of older SDKs then get no messages until they are "
    "upgraded.",
    version_reading(input.level), version_reading(newest_level), target);
  alert.actions.push_back({"Raise the format level",
                           "POST",
                           "/api/v1/admin/format",
                           "{\"level\":" + target + "}",
                           {"cluster", "format", target}});
  out.push_back(std::move(alert));
}

bool has_refused_workers(const facts& input) {
  return !input.refused_workers.empty();
}

void find_refused_workers(const facts& input, std::vector<finding>& out) {
  for (const auto& workers : input.refused_workers) {
    finding alert;
    alert.id = workers.queue + "/" + workers.group;
    alert.queue = workers.queue;
    alert.group = workers.group;
    alert.count = workers.count;
    alert.title = fmt::format("{} on {} has workers with an older SDK",
                              group_label(workers.group), workers.queue);
    alert.explanation = fmt::format(
      "They get no messages, which wait and spend no delivery. One of them is "
      "{}. Deploy them with the SDK of {}. An HTTP client that sends "
      "Queen-Worker or Queen-Pop-Id must also send Queen-Level: {}.",
      json_string(workers.example), version_reading(newest_level),
      unsigned{newest_level});
    alert.actions.push_back(
      {"List the workers", "GET",
       "/api/v1/workers?queue=" + path_segment(workers.queue) +
         "&group=" + path_segment(workers.group)});
    out.push_back(std::move(alert));
  }
}

} // namespace queen::actors::diagnostics
