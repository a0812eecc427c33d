#include "actors/domain/queue_options.hpp"

#include <algorithm>

namespace queen::domain {

// Only basic operations, which give the same result on every machine.
time_us retry_delay_us(const queue_options& options, uint32_t failures,
                       uint32_t draw) {
  const double ceiling_ms = options.retry_delay_max;
  double delay_ms = options.retry_delay;
  double factor = options.retry_backoff;
  for (auto exponent = std::max(failures, 1U) - 1; exponent != 0;
       exponent /= 2) {
    if (exponent % 2 != 0)
      delay_ms = std::min(delay_ms * factor, ceiling_ms);
    factor = std::min(factor * factor, double{week_ms});
  }
  const double share = 1 - options.retry_jitter * (draw / 4294967296.0);
  return static_cast<time_us>(std::min(delay_ms, ceiling_ms) * share * 1000);
}

bool adopt_default_backoff(queue_options& options) {
  if (options.retry_delay != 0)
    return false;
  options.retry_delay = 1000;
  options.retry_backoff = 2;
  options.retry_delay_max = 300'000;
  return true;
}

std::string queue_full_message(const std::string& queue) {
  return "queue '" + queue + "' has reached its maxStoredBytes";
}

std::string job_partition(std::string_view partition,
                          std::string_view transaction_id) {
  std::string name;
  name.reserve(partition.size() + 1 + transaction_id.size());
  return name.append(partition).append("/").append(transaction_id);
}

bool selects_partition(std::string_view filter, bool unordered,
                       std::string_view partition,
                       std::string_view transaction_id) {
  if (partition == filter || !unordered)
    return partition == filter;
  if (partition.ends_with(job_partition({}, transaction_id)))
    return partition == job_partition(filter, transaction_id);
  // A replayed job has a new id, which does not show where the name divides.
  return partition.starts_with(job_partition(filter, {}));
}

void label_from_name(queue_record& queue) {
  // The second part ends at the next dot: `a.b.c` has task `b`.
  std::string_view rest = queue.name;
  size_t dot = rest.find('.');
  queue.name_space = rest.substr(0, dot);
  queue.task.clear();
  if (dot == std::string_view::npos)
    return;
  rest.remove_prefix(dot + 1);
  queue.task = rest.substr(0, rest.find('.'));
}

} // namespace queen::domain
