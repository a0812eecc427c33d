// Paged listing of a tenant's timers across all queues, earliest first.

#pragma once

#include "actors/domain/rows.hpp"
#include "actors/domain/token_scope.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors::queries {

struct timer_filter {
  std::string after; // `next` of the previous page
  size_t limit = 100;
  bool failed = false; // only timers whose delivery has been rejected
  domain::token_scope scope = {};
};
struct timer_page {
  std::vector<domain::timer_record> timers;
  std::string next; // empty on the last page
};
timer_page timers_of(const persistence::store& store,
                     const domain::uuid& tenant, const timer_filter& filter);

/// False for the stale index entries that a deleted queue leaves for a while.
bool is_timer_due_at(const persistence::store& store, std::string_view row_key,
                     domain::time_us due);

} // namespace queen::actors::queries
