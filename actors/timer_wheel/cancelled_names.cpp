#include "actors/timer_wheel/cancelled_names.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/dedup_marks.hpp"
#include "config/identity_patterns.hpp"

#include <algorithm>

namespace queen::actors {

namespace {

// The relay reports older rows itself.
constexpr uint32_t cancelled_name_seconds_min = 600;

// These marks belong to no request, so they share one fixed id.
dedup_marks cancelled_name_marks(const persistence::store& store,
                                 const domain::uuid& tenant) {
  domain::uuid id;
  id.bytes.fill(0xff);
  return {store, tenant, id};
}

std::string cancelled_name_item(std::string_view queue, std::string_view name) {
  const auto identity = step_identity(name);
  return std::to_string(
           domain::id_hash(queue, identity.empty() ? name : identity)) +
         " cancelled";
}

} // namespace

domain::kv_op mark_cancelled_name(const persistence::store& store,
                                  const domain::uuid& tenant,
                                  const std::string& queue,
                                  std::string_view name) {
  const auto window_s = domain::read_row<domain::queue_record>(
                          store, domain::key::queue(tenant, queue))
                          .value_or(domain::queue_record{})
                          .options.dedup_window_seconds;
  return cancelled_name_marks(store, tenant)
    .put(cancelled_name_item(queue, name),
         std::max(window_s, cancelled_name_seconds_min));
}

bool is_cancelled_name(const persistence::store& store,
                       const domain::uuid& tenant, std::string_view queue,
                       std::string_view name, domain::time_us now) {
  return cancelled_name_marks(store, tenant)
    .contains(cancelled_name_item(queue, name), now);
}

bool names_job(std::string_view name, std::string_view transaction_id) {
  return !transaction_id.empty() && name.ends_with(transaction_id) &&
         name.substr(0, name.size() - transaction_id.size()).ends_with('/');
}

} // namespace queen::actors
