#include "net/api/analytics/actor_counts.hpp"

#include "actors/diagnostics/inspection/actor_list.hpp"
#include "actors/diagnostics/inspection/raft_groups.hpp"
#include "actors/node/node.hpp"
#include "net/metrics/node_metrics.hpp"

namespace queen::net {

namespace {

/// Sums the mailboxes of the core actors only. Loaded actors are too many and
/// too short-lived.
void add_mailboxes(actor_counts& out, const actors::actor_page& core) {
  for (auto& actor : core.actors)
    if (actor.status)
      out.mailbox_messages[std::string{actor.actor.kind}] +=
        actor.status->mailbox;
}

void add_loaded(
  actor_counts& out,
  const std::vector<std::optional<actors::group_summary>>& groups) {
  for (auto& group : groups) {
    if (!group)
      continue;
    out.restarts += group->restarts;
    for (size_t i = 0; i < group->loaded.size(); ++i)
      out.live[std::string{actors::loaded_actors::kinds[i]}] +=
        group->loaded[i];
  }
}

} // namespace

void count_actors(const node_services& services) {
  actors::inspected_node node;
  node.system = &services.system;
  node.core = services.node.core_actors();
  for (uint32_t g = 0; g < services.node.groups(); ++g)
    node.groups.push_back(services.node.tenant_group_of(g));
  auto out = std::make_shared<actor_counts>();
  for (auto& actor : node.core)
    ++out->live[std::string{actor.kind}];
  actors::actor_query core;
  core.limit = node.core.size();
  auto publish = [out, post = services.post,
                  &metrics = services.metrics](const auto& groups) {
    add_loaded(*out, groups);
    post([out, &metrics] { metrics.set_actor_counts(std::move(*out)); });
  };
  actors::list_actors(node, core, [out, node, publish](const auto& page) {
    add_mailboxes(*out, page);
    actors::summarize_groups(node, publish);
  });
}

} // namespace queen::net
