#include "actors/query/timers.hpp"

#include "actors/domain/stored_rows.hpp"

namespace queen::actors::queries {

using namespace domain;

namespace {

constexpr size_t timer_page_bytes_max = 32 << 20;

} // namespace

bool is_timer_due_at(const persistence::store& store, std::string_view row_key,
                     time_us due) {
  const auto timer = read_row<timer_record>(store, row_key);
  return timer && timer->deliver_at == due;
}

timer_page timers_of(const persistence::store& store, const uuid& tenant,
                     const timer_filter& filter) {
  timer_page out;
  auto prefix = key::timers_due();
  auto cursor = store.scan(prefix, key::prefix_end(prefix));
  size_t bytes = 0;
  std::string last_key;
  for (cursor->seek(std::max(prefix, filter.after)); cursor->valid();
       cursor->next()) {
    time_us due = 0;
    uuid owner;
    std::string queue, name;
    if (cursor->key() == filter.after ||
        !key::parse_timer_due(cursor->key(), due, owner, queue, name) ||
        owner != tenant || !filter.scope.allows_queue(queue))
      continue;
    auto timer = read_row<timer_record>(store, key::timer(tenant, queue, name));
    if (!timer || (filter.failed && timer->attempts == 0))
      continue;
    // An entry that outlives a change of its timer is one of a deleted queue.
    if (timer->deliver_at != due && store.get(cursor->key()))
      continue;
    bytes += timer->payload.view.size() + timer->headers.size();
    if (out.timers.size() == filter.limit ||
        (bytes > timer_page_bytes_max && !out.timers.empty())) {
      out.next = last_key;
      break;
    }
    last_key = cursor->key();
    out.timers.push_back(std::move(*timer));
  }
  return out;
}

} // namespace queen::actors::queries
