// Samples the workflows and outboxes of a Raft group. Its cost does not grow
// with the store, so it keeps its interval when backlog scans become rare.

#pragma once

#include "actors/diagnostics/rules/outbox_facts.hpp"
#include "actors/diagnostics/rules/workflow_facts.hpp"

#include <map>

namespace queen::net {

struct application_scan {
  // Both by tenant.
  std::multimap<domain::uuid, actors::diagnostics::workflow_facts> workflows;
  std::multimap<domain::uuid, actors::diagnostics::outbox_facts> outboxes;
};

application_scan scan_applications(const persistence::store& store,
                                   domain::time_us now);

} // namespace queen::net
