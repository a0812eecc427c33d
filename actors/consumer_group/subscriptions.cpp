#include "actors/consumer_group/subscriptions.hpp"

#include "actors/domain/stored_rows.hpp"

namespace queen::actors {

domain::group_record first_subscription(const domain::pop& pop,
                                        std::string name, domain::time_us now) {
  domain::group_record out;
  out.queue = std::move(name);
  out.group = pop.group;
  out.mode = pop.mode;
  out.from = pop.mode == domain::subscription_mode::all ? 0 : pop.from;
  out.conflation = pop.conflation;
  out.where = pop.where;
  out.created_at = now;
  return out;
}

domain::group_record seek_subscription(std::string queue, std::string group) {
  domain::group_record out;
  out.queue = std::move(queue);
  out.group = std::move(group);
  out.mode = domain::subscription_mode::all;
  return out;
}

bool awaits_first_pop(const std::optional<domain::group_record>& subscription) {
  return subscription && subscription->created_at == 0 &&
         subscription->group != domain::queue_mode_group;
}

bool only_holds_pause(const domain::group_record& subscription) {
  return subscription.group == domain::queue_mode_group &&
         subscription.created_at == 0;
}

bool states_start(const domain::pop& pop) {
  if (pop.mode == domain::subscription_mode::all)
    return pop.from != domain::default_start;
  return pop.group != domain::queue_mode_group;
}

bool has_default_start(const domain::group_record& subscription) {
  return subscription.mode == domain::subscription_mode::from_new &&
         subscription.from == domain::default_start;
}

domain::group_record with_start_of(const domain::group_record& source,
                                   domain::group_record subscription) {
  subscription.mode = source.mode;
  subscription.from = source.from;
  subscription.since_index = source.since_index;
  return subscription;
}

std::optional<domain::group_record>
stored_subscription(const persistence::store& store, const domain::uuid& tenant,
                    const std::string& name, const std::string& group) {
  return domain::read_row<domain::group_record>(
    store, domain::key::group(tenant, name, group));
}

std::optional<domain::group_record>
labelled_subscription(const persistence::store& store,
                      const domain::uuid& tenant, const std::string& queue,
                      const labels& queue_labels, const std::string& group) {
  std::optional<domain::group_record> oldest;
  for (auto& selector : selectors_matching(queue_labels)) {
    auto candidate =
      stored_subscription(store, tenant, name_of(selector), group);
    if (candidate && (!oldest || candidate->created_at < oldest->created_at))
      oldest = std::move(candidate);
  }
  if (oldest)
    oldest->queue = queue;
  return oldest;
}

std::optional<domain::group_record>
subscription_of(const persistence::store& store,
                const domain::queue_record& queue, const std::string& group) {
  auto own = stored_subscription(store, queue.tenant, queue.name, group);
  if (own && !awaits_first_pop(own))
    return own;
  auto labelled = labelled_subscription(store, queue.tenant, queue.name,
                                        labels_of(queue), group);
  if (own && labelled)
    return with_start_of(*own, std::move(*labelled));
  return own ? own : labelled;
}

error too_many_groups(uint32_t limit) {
  return {errc::bad_request,
          "a queue or label selector can have at most " +
            std::to_string(limit) +
            " consumer groups; delete those that are no longer used"};
}

bool may_have_messages(const std::optional<domain::group_record>& subscription,
                       const domain::partition_row& row) {
  using domain::subscription_mode;
  if (!subscription)
    return true;
  switch (subscription->mode) {
  case subscription_mode::all:
    return true;
  case subscription_mode::from_new:
    return row.last_index > subscription->since_index;
  case subscription_mode::timestamp:
    return row.last_at >= subscription->from;
  }
  return true;
}

} // namespace queen::actors
