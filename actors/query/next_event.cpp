#include "actors/query/next_event.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/events.hpp"
#include "actors/query/explanation.hpp"
#include "actors/query/queue_view.hpp"
#include "actors/query/timers.hpp"

namespace queen::actors::queries {

using namespace domain;
using persistence::store;

namespace {

std::string_view name_of(hold_reason reason) {
  switch (reason) {
  case hold_reason::leased:
    return "lease";
  case hold_reason::retry_delay:
  case hold_reason::delayed:
    return "delay";
  case hold_reason::window:
    return "window";
  case hold_reason::paused:
  case hold_reason::filtered:
  case hold_reason::ready:
  case hold_reason::older:
  case hold_reason::rate_limit:
  case hold_reason::concurrency_limit:
    break;
  }
  return {};
}

/// Keeps the earliest event after `now`.
class earliest_event {
public:
  explicit earliest_event(time_us now) : now_(now) {}

  void consider(std::string_view kind, time_us at) {
    if (at > now_ && (!found_ || at < found_->at))
      found_ = next_event{kind, at};
  }
  std::optional<next_event> take() const { return found_; }

private:
  time_us now_;
  std::optional<next_event> found_;
};

void consider_queue(const store& store, const queue_record& queue, time_us now,
                    earliest_event& out) {
  const queue_view view{store, now, queue};
  for (const auto& group : or_default_reader(view.readers())) {
    if (const auto tally = view.find_unfiltered_tally(group.first);
        tally && tally->view.sums(tally->reader).behind == 0)
      continue; // only pending messages can be held
    each_position(store, now, queue, group.first, group.second,
                  [&](const position& progress) {
                    if (auto held =
                          hold_of(store, now, queue, group.second, progress))
                      out.consider(name_of(held->reason), held->until);
                  });
  }
}

} // namespace

std::optional<next_event> next_event_of(const store& store, time_us now) {
  earliest_event out{now};
  const auto records = scan_prefix(store, key::all_queues());
  for (; records->valid(); records->next())
    consider_queue(store, stored_row<queue_record>(records->value()), now, out);

  auto timers = key::timers_due();
  auto timer = store.scan(timers, key::prefix_end(timers));
  timer->seek(key::timers_due_from(now + 1));
  time_us at = 0;
  uuid tenant;
  std::string queue, name;
  for (; timer->valid(); timer->next())
    if (key::parse_timer_due(timer->key(), at, tenant, queue, name) &&
        is_timer_due_at(store, key::timer(tenant, queue, name), at)) {
      out.consider("timer", at);
      break;
    }

  // Only the expiry of a client's key is observable.
  auto endings = key::expiry_index_prefix();
  auto ending = store.scan(endings, key::prefix_end(endings));
  std::string ns;
  for (ending->seek(key::expiry_index(now + 1, "")); ending->valid();
       ending->next())
    if (key::parse_expiry_index(ending->key(), at, name) &&
        key::parse_kv(name, tenant, ns, queue) &&
        !events::is_storage_tenant(tenant)) {
      out.consider("key", at);
      break;
    }
  return out.take();
}

} // namespace queen::actors::queries
