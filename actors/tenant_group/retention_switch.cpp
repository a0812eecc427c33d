#include "actors/tenant_group/retention_switch.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::actors {

namespace {

struct retention_time {
  std::string_view name;
  uint32_t domain::queue_options::*seconds;
};

constexpr retention_time retention_times[] = {
  {"retentionSeconds", &domain::queue_options::retention_seconds},
  {"completedRetentionSeconds",
   &domain::queue_options::completed_retention_seconds}};

bool states_option(const domain::configure_queue& request,
                   std::string_view name) {
  return std::ranges::any_of(request.options, [name](const auto& change) {
    return change.name == name && !change.reset;
  });
}

// A definition omits from its changes what it said last time, so a stated
// `true` does not imply that retention is on.
bool turns_retention_off(const domain::configure_queue& request) {
  return std::ranges::any_of(request.options, [](const auto& change) {
    return change.name == "retentionEnabled" && !change.reset &&
           change.number == 0;
  });
}

domain::option_change option_set_to(std::string_view name, uint32_t value) {
  domain::option_change change;
  change.name = name;
  change.number = value;
  return change;
}

} // namespace

result<std::vector<domain::option_change>>
implied_retention_changes(const domain::configure_queue& request,
                          const domain::queue_options* stored,
                          const domain::queue_options& requested) {
  std::vector<domain::option_change> changes;
  if (requested.retention_enabled)
    return changes;
  bool states_time = false;
  std::string_view changed_time;
  for (const auto& [name, seconds] : retention_times) {
    if (requested.*seconds == 0 || !states_option(request, name))
      continue;
    states_time = true;
    if (!stored || stored->*seconds != requested.*seconds)
      changed_time = name;
  }
  if (turns_retention_off(request)) {
    // A new queue may be the copy of one whose retention is off.
    if (changed_time.empty() || !stored)
      return changes;
    return error{errc::bad_option,
                 fmt::format("{0} has no effect while retentionEnabled is "
                             "false; omit retentionEnabled to delete old "
                             "messages, or set {0} to 0 to keep them",
                             changed_time)};
  }
  // Replacing the options resets the switch, although the time is repeated.
  const bool stays_on = states_time && stored && stored->retention_enabled;
  if (changed_time.empty() && !stays_on)
    return changes;
  changes.push_back(option_set_to("retentionEnabled", 1));
  for (const auto& [name, seconds] : retention_times)
    if (!stays_on && requested.*seconds != 0 && !states_option(request, name))
      changes.push_back(option_set_to(name, 0));
  return changes;
}

} // namespace queen::actors
