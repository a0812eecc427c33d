#include "net/metrics/application_scan.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/domain/tenant_keys.hpp"
#include "actors/query/queue_view.hpp"

namespace queen::net {

namespace {

namespace key = domain::key;

// A tenant can have an outbox before it has a queue.
void sample_outboxes(const persistence::store& store, domain::time_us now,
                     application_scan& out) {
  for (const auto keys = domain::scan_prefix(store, "k"); keys->valid();) {
    domain::uuid tenant;
    std::string ns, name;
    domain::require_key(key::parse_kv(keys->key(), tenant, ns, name));
    auto reported = actors::diagnostics::read_outboxes(store, now, tenant);
    for (auto& outbox : reported.outboxes)
      out.outboxes.emplace(tenant, std::move(outbox));
    keys->seek(key::prefix_end(key::keys_of_tenant(tenant)));
  }
}

} // namespace

application_scan scan_applications(const persistence::store& store,
                                   domain::time_us now) {
  application_scan out;
  for (const auto rows = domain::scan_prefix(store, key::all_queues());
       rows->valid(); rows->next()) {
    const auto queue = domain::stored_row<domain::queue_record>(rows->value());
    if (!queue.name.starts_with("wf."))
      continue;
    const actors::queries::queue_view view{store, now, queue};
    if (auto runs = actors::diagnostics::read_workflow(store, now, queue, view))
      out.workflows.emplace(queue.tenant, std::move(*runs));
  }
  sample_outboxes(store, now, out);
  return out;
}

} // namespace queen::net
