#include "actors/query/timers.hpp"

#include "actors/domain/stored_rows.hpp"

namespace queen::actors::browse {

using namespace domain;

namespace {

constexpr size_t answer_bytes_max = 32 << 20;

} // namespace

timer_page timers_of(const persistence::store& rows, const uuid& tenant,
                     const timer_filter& filter) {
  timer_page out;
  auto all = key::timers_due();
  auto at = rows.scan(all, key::prefix_end(all));
  size_t bytes = 0;
  std::string last;
  for (at->seek(std::max(all, filter.after)); at->valid(); at->next()) {
    time_us due = 0;
    uuid of;
    std::string queue, name;
    if (at->key() == filter.after ||
        !key::parse_timer_due(at->key(), due, of, queue, name) || of != tenant)
      continue;
    auto timer = read_row<timer_record>(rows, key::timer(tenant, queue, name));
    if (!timer || (filter.failed && timer->attempts == 0))
      continue;
    bytes += timer->payload.view.size() + timer->headers.size();
    if (out.timers.size() == filter.limit ||
        (bytes > answer_bytes_max && !out.timers.empty())) {
      out.next = last;
      break;
    }
    last = at->key();
    out.timers.push_back(std::move(*timer));
  }
  return out;
}

} // namespace queen::actors::browse
