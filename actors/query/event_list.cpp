#include "actors/query/event_list.hpp"

#include "actors/domain/stored_rows.hpp"

namespace queen::actors::browse {

using namespace domain;

namespace {

constexpr size_t rows_max = 10000;
constexpr time_us last_year = 253'402'300'799'999'999; // the end of 9999

bool takes(const event_filter& filter, const events::event& one) {
  return (!filter.queue || *filter.queue == one.queue) &&
         (!filter.kind || *filter.kind == one.kind);
}

} // namespace

event_page events_of(const persistence::store& rows, const uuid& tenant,
                     time_us now, const event_filter& filter) {
  event_page out;
  auto home = events::home_of(tenant);
  std::string space{events::space};
  auto begin =
    key::kv(home, space, filter.from > 0 ? events::key_from(filter.from) : "");
  auto until = filter.to < last_year ? events::key_from(filter.to + 1) : "a";
  if (!filter.after.empty())
    until = std::min(until, filter.after);
  auto end = key::kv(home, space, until);
  if (end <= begin)
    return out;
  auto at = rows.scan(begin, end);
  size_t looked_at = 0;
  std::string last;
  for (at->seek_for_prev(end); at->valid(); at->prev()) {
    if (out.found.size() == filter.limit || looked_at++ == rows_max) {
      out.next = last;
      break;
    }
    uuid of;
    std::string ns;
    if (!key::parse_kv(at->key(), of, ns, last))
      continue;
    auto row = stored_row<kv_row>(at->value());
    if (row.expires_at != 0 && row.expires_at <= now)
      continue;
    if (auto one = events::read(last, row.value); one && takes(filter, *one))
      out.found.push_back(std::move(*one));
  }
  return out;
}

} // namespace queen::actors::browse
