#include "actors/replication/applier/deleted_timers.hpp"

#include "actors/domain/feature_levels.hpp"
#include "actors/domain/stored_rows.hpp"

namespace queen::actors::deleted_timers {

using namespace domain;

namespace {

constexpr size_t erased_at_once_max = 1024;

bool has_many(const persistence::store& store, const std::string& prefix) {
  return store
           .list_keys(prefix, key::prefix_end(prefix), erased_at_once_max + 1)
           .size() > erased_at_once_max;
}

void erase_index_entries(apply_context& context, const std::string& timers) {
  auto& rows = context.batch.rows;
  rows.for_each(timers, [&](std::string_view row_key, std::string_view value) {
    uuid tenant;
    std::string queue, timer_key;
    const auto timer = decode_timer(value);
    if (!key::parse_timer(row_key, tenant, queue, timer_key) || !timer)
      return;
    rows.erase_unread(
      key::timer_due(timer->deliver_at, tenant, queue, timer_key));
    context.out.timers.push_back({tenant, queue, timer_key, 0});
  });
}

// The marker goes behind everything that is due, so other rows keep expiring.
// Two deletions of one name can meet there.
void continue_at(apply_context& context, std::string_view prefix,
                 std::string_view position) {
  auto& rows = context.batch.rows;
  const auto marker = key::expiry_index(context.out.stamp, prefix);
  if (const auto other = rows.get(marker); !other || position < *other)
    rows.put(marker, position);
}

} // namespace

void erase(apply_context& context, const erase_queue& effect, bool written) {
  auto& rows = context.batch.rows;
  const auto prefix = key::timers_of(effect.tenant, effect.name);
  if (context.batch.level >= applies_from::sliced_timer_cleanup &&
      has_many(rows.store(), prefix))
    continue_at(context, prefix, key::timers_due());
  else
    erase_index_entries(context, prefix);
  rows.erase_prefix(prefix, written);
}

bool is_marker(std::string_view row_key) {
  return row_key.starts_with(key::timers_of({}, "").front());
}

result<uint32_t> resume(apply_context& context, std::string_view marker,
                        std::string_view prefix, uint32_t limit) {
  auto& rows = context.batch.rows;
  const auto position = rows.get(marker);
  if (!position)
    return 0U; // this batch has moved it already
  const auto index = scan_prefix(rows.store(), key::timers_due(), *position);
  uint32_t examined = 0;
  for (; examined < limit && index->valid(); index->next(), ++examined) {
    time_us due = 0;
    uuid tenant;
    std::string queue, timer_key;
    if (!key::parse_timer_due(index->key(), due, tenant, queue, timer_key))
      return error{errc::damaged, "invalid key in the index of timers"};
    if (key::timers_of(tenant, queue) != prefix)
      continue;
    // The queue's name can have new timers by now.
    const auto timer =
      TRY(rows.read(key::timer(tenant, queue, timer_key), decode_timer));
    if (!timer || timer->deliver_at != due)
      rows.erase_unread(index->key());
  }
  rows.erase(marker);
  if (index->valid())
    continue_at(context, prefix, index->key());
  return examined;
}

} // namespace queen::actors::deleted_timers
