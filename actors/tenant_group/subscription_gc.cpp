#include "actors/tenant_group/subscription_gc.hpp"

#include "actors/domain/feature_levels.hpp"
#include "actors/domain/stored_rows.hpp"
#include "config/json/json_writer.hpp"

#include <algorithm>

namespace queen::actors {

namespace {

std::string report_lost_start(const unused_subscriptions::subject& source) {
  const auto quoted = [](const std::string& text) {
    return json_writer{}.text(text).take();
  };
  const auto selector = parse_label_name(source.name);
  return "deleted the unused subscriptions to " +
         (selector ? "namespace " + quoted(selector->name_space) + ", task " +
                       quoted(selector->task)
                   : "queue " + quoted(source.name)) +
         " with their start positions, because tenant " +
         to_string(source.tenant) + " has subscriptions to more than " +
         std::to_string(unused_subscriptions::kept_sources_max) +
         " missing queues; delete the consumer groups that are no longer used";
}

} // namespace

void subscription_gc::run_slice() {
  constexpr int sources_per_slice = 64;
  if (context_->level() >= feature::lossless_groups)
    unused_.keep_all();
  auto expired =
    unused_.scan(context_->now(), sources_per_slice,
                 [this](auto& source) { return is_needed(source); });
  for (auto& source : expired) {
    if (unused_.is_worth_keeping(source))
      context_->notice(report_lost_start(source));
    log_.append({domain::erase_queue{source.tenant, 0, source.name}}, {}, {});
  }
}

bool subscription_gc::is_needed(const unused_subscriptions::subject& source) {
  if (auto selector = parse_label_name(source.name))
    return queues_.has(source.tenant, *selector) ||
           registry_.has_label_groups(source.tenant, *selector);
  // The effect that deletes the subscriptions also deletes the queue's timers.
  return queues_.find(source.tenant, source.name) != nullptr ||
         registry_.has_groups(source.tenant, source.name) ||
         has_timers(source.tenant, source.name);
}

bool subscription_gc::has_timers(const domain::uuid& tenant,
                                 const std::string& queue) const {
  // In this order: a transaction drops its pin after it has applied.
  return locks_.is_in_use(lock_key::queue(tenant, queue)) ||
         domain::scan_prefix(*context_->store,
                             domain::key::timers_of(tenant, queue))
           ->valid();
}

} // namespace queen::actors
