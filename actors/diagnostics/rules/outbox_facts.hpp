// What the relays of a tenant last reported, for alerts and metrics.
// docs/api/postgres.md describes their status keys.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors::diagnostics {

struct outbox_facts {
  std::string name;
  int64_t status_age_us = 0; // by the broker's clock
  /// None while the relay cannot read the database.
  std::optional<int64_t> oldest_row_age_us = std::nullopt;
  uint64_t rejected_rows = 0;
  std::string last_error = {};
  /// One of the queues that do not accept the relay's pushes, if there is any.
  std::string held_queue = {}, held_reason = {};
  /// Where a waiting relay has found rows that the active one does not see.
  std::string unseen_database = {};
};

struct outbox_list {
  std::vector<outbox_facts> outboxes;
  bool complete = true; // false after a row limit or an unknown format
};

outbox_list read_outboxes(const persistence::store& store, domain::time_us now,
                          const domain::uuid& tenant);

} // namespace queen::actors::diagnostics
