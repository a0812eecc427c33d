#include "actors/diagnostics/rules/retention_off.hpp"

#include "actors/diagnostics/rules/wording.hpp"

#include <fmt/format.h>

namespace queen::actors::diagnostics {

bool is_retention_off(const domain::queue_record& queue) {
  constexpr uint32_t job_default_seconds = 3600;
  const auto& options = queue.options;
  const auto completed = options.completed_retention_seconds;
  const bool is_default =
    completed == 0 || (options.unordered && completed == job_default_seconds);
  return !options.retention_enabled &&
         (options.retention_seconds != 0 || !is_default);
}

bool has_retention_off(const facts& input) {
  return !input.retention_off.empty();
}

void find_retention_off(const facts& input, std::vector<finding>& out) {
  for (const auto& queue : input.retention_off) {
    finding alert;
    alert.id = queue.name;
    alert.queue = queue.name;
    alert.title = queue.name + ": its retention time is off";
    alert.explanation = fmt::format(
      "It has retentionSeconds {} and completedRetentionSeconds {}, but they "
      "delete nothing, because retentionEnabled is false. Set retentionEnabled "
      "to delete old messages, or set both times to 0 to keep them.",
      queue.options.retention_seconds,
      queue.options.completed_retention_seconds);
    alert.actions = {{"View the queue", "GET",
                      "/api/v1/resources/queues/" + path_segment(queue.name)}};
    out.push_back(std::move(alert));
  }
}

} // namespace queen::actors::diagnostics
