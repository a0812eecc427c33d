#include "actors/tenant_group/flow_admin.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/flow/flow_holds.hpp"
#include "actors/protocol/stored_queue.hpp"
#include "actors/tenant_group/audit_events.hpp"
#include "actors/tenant_group/reply_hooks.hpp"

#include <algorithm>
#include <set>

namespace queen::actors {

namespace {

std::optional<domain::flow_policy> stored_flow(const persistence::store& store,
                                               domain::queue_id queue,
                                               std::string_view group) {
  return domain::read_row<domain::flow_policy>(store,
                                               domain::key::flow(queue, group));
}

/// An explanation that collects the limits of one queue after another, on
/// whichever thread replies.
struct explanation_with_holds {
  context_ptr context;
  tenant_group_actor tenant_group;
  domain::uuid tenant;
  std::string group;
  domain::reply_to client;
  domain::explain_reply reply = {};
  std::set<std::string> queues = {}; // still to be asked
};

void add_next_holds(const std::shared_ptr<explanation_with_holds>& pending) {
  if (pending->queues.empty())
    return pending->client(std::move(pending->reply));
  const auto queue =
    std::move(pending->queues.extract(pending->queues.begin()).value());
  auto on_view = [pending, queue](domain::reply reply) {
    const auto* view = std::get_if<domain::flow_reply>(&reply);
    if (!view)
      return pending->client(std::move(reply));
    const flow_holds holds{*view};
    for (auto& partition : pending->reply.partitions)
      if (partition.queue == queue)
        holds.apply(partition);
    add_next_holds(pending);
  };
  submit query{{}, pending->context->epoch};
  query.requests.push_back(
    {std::make_shared<const domain::command>(
       flow_holds::request(pending->tenant, pending->group, queue)),
     on_reply(std::move(on_view))});
  caf::anon_send(pending->tenant_group, std::move(query));
}

std::set<std::string>
queues_with_policy(const explanation_with_holds& pending) {
  std::set<std::string> queues;
  for (const auto& partition : pending.reply.partitions)
    if (partition.reason == domain::hold_reason::ready)
      queues.insert(partition.queue);
  const auto& store = *pending.context->store;
  std::erase_if(queues, [&](const auto& name) {
    const auto id = find_queue_id(store, pending.tenant, name);
    return !store.get(domain::key::flow(id, pending.group));
  });
  return queues;
}

bool lacks_separator(const domain::flow_policy& policy,
                     const domain::queue_options& options) {
  return options.unordered && policy.key_separator.empty() &&
         (policy.per_key != domain::flow_limits{} || !policy.keys.empty());
}

/// Errors: bad_flow.
result<void> add_stored_keys(domain::flow_policy& policy,
                             const domain::flow_policy& stored) {
  std::vector<domain::named_key> keys;
  std::set_union(policy.keys.begin(), policy.keys.end(), stored.keys.begin(),
                 stored.keys.end(), std::back_inserter(keys),
                 [](const auto& a, const auto& b) { return a.name < b.name; });
  if (keys.size() > domain::named_keys_max)
    return error{errc::bad_flow,
                 "with the stored keys, the policy would have more than " +
                   std::to_string(domain::named_keys_max) + " keys"};
  for (const auto& key : keys)
    if (key_of(policy, key.name) != key.name)
      return error{
        errc::bad_flow,
        "the stored key " + key.name +
          " contains the keySeparator; set the policy without keepKeys"};
  policy.keys = std::move(keys);
  return {};
}

} // namespace

void flow_admin::set(domain::set_flow command, domain::reply_to client) {
  const auto* queue = queues_.find(command.tenant, command.queue);
  // Until a push has created its queue, that push may still abort.
  const bool exists =
    queue && (queue->stored || queue->configured ||
              find_queue_id(*context_->store, command.tenant, command.queue) ==
                queue->record.id);
  if (!exists)
    return log_.reply_after_barrier(std::move(client), domain::flow_reply{});
  const auto id = queue->record.id;
  const auto current = stored_flow(*context_->store, id, command.group);
  if (command.keeps_keys && command.policy && current)
    if (const auto added = add_stored_keys(*command.policy, *current); !added)
      return log_.reply_after_barrier(std::move(client), added.reason());
  domain::flow_reply reply{true, command.policy};
  reply.lacks_separator =
    command.policy && lacks_separator(*command.policy, queue->record.options);
  if (current == command.policy)
    return log_.reply_after_barrier(std::move(client), std::move(reply));
  registry_.consumer_group(command.tenant, command.queue, command.group)
    .send(self_, flow_changing{current});
  log_.append({domain::put_flow{id, command.group, command.policy},
               log_.record(command.tenant, to_audit_event(command, current))},
              std::move(client), std::move(reply));
}

// The barrier's reply comes inside this activation. Any other reply means that
// the leadership, and this object, have ended.
void flow_admin::describe(const domain::describe_flow& command,
                          domain::reply_to client) {
  auto on_confirmed = [this, command,
                       client = std::move(client)](domain::reply reply) {
    if (std::holds_alternative<domain::flow_reply>(reply))
      report(command, client);
    else
      client(std::move(reply));
  };
  log_.reply_after_barrier(on_reply(std::move(on_confirmed)),
                           domain::flow_reply{});
}

void flow_admin::report(const domain::describe_flow& command,
                        domain::reply_to client) {
  const auto& store = *context_->store;
  const auto id = find_queue_id(store, command.tenant, command.queue);
  if (id == 0 || !store.get(domain::key::flow(id, command.group)))
    return client(domain::flow_reply{id != 0});
  registry_.consumer_group(command.tenant, command.queue, command.group)
    .send(self_, report_flow{command, std::move(client)});
}

domain::reply_to flow_admin::with_holds(const domain::pop& pop,
                                        domain::reply_to client) const {
  auto pending =
    std::make_shared<explanation_with_holds>(explanation_with_holds{
      context_, self_, pop.tenant, pop.group, std::move(client)});
  return on_reply([pending](domain::reply reply) {
    auto* explained = std::get_if<domain::explain_reply>(&reply);
    if (!explained)
      return pending->client(std::move(reply));
    pending->reply = std::move(*explained);
    pending->queues = queues_with_policy(*pending);
    add_next_holds(pending);
  });
}

} // namespace queen::actors
