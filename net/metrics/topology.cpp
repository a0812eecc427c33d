#include "net/metrics/topology.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace queen::net {

namespace {

constexpr int64_t bottleneck_overdue_us = 5'000'000;
constexpr int64_t active_worker_us = 60'000'000;

topology_stage stage_of(const actors::queries::group_backlog& backlog,
                        const traffic_report& observed, const stage_id& id,
                        domain::time_us now) {
  topology_stage out{backlog};
  auto found = observed.stages.find(id);
  if (found == observed.stages.end())
    return out;
  out.traffic = found->second.counts;
  for (auto& [worker, traffic] : found->second.workers)
    out.workers += now - traffic.last_seen < active_worker_us;
  return out;
}

bottleneck describe_bottleneck(const stage_id& id, const topology_stage& stage,
                               const traffic_count& inflow) {
  auto& traffic = stage.traffic;
  if (stage.backlog.paused)
    return {id, bottleneck_reason::paused, "The consumer group is paused."};
  if (traffic.failed.recent > traffic.acked.recent)
    return {id, bottleneck_reason::failing,
            fmt::format("Messages fail at {:.1f}/s and are acked at {:.1f}/s.",
                        traffic.failed.per_second(),
                        traffic.acked.per_second())};
  if (traffic.acked.recent == 0)
    return {id, bottleneck_reason::stalled,
            traffic.popped.recent == 0 && stage.backlog.processing == 0
              ? "No consumer is popping messages."
              : "Consumers hold messages but have not acked any recently."};
  return {id,
          inflow.recent >= traffic.acked.recent ? bottleneck_reason::slow
                                                : bottleneck_reason::draining,
          fmt::format("Messages arrive at {:.1f}/s and are acked at {:.1f}/s.",
                      inflow.per_second(), traffic.acked.per_second())};
}

/// Finds the holders of leases whose rows have no worker name.
class unnamed_holders {
public:
  explicit unnamed_holders(const traffic_report& observed) {
    for (auto& [stage, traffic] : observed.stages)
      for (auto& [id, worker] : traffic.workers) {
        for (auto& lease : worker.leases)
          by_lease_.emplace(lease, id);
        if (!id.name.empty())
          continue;
        if (auto [only, first] = only_.try_emplace(stage, id); !first)
          only->second = {};
      }
  }

  worker_id find(const stage_id& stage, const domain::uuid& lease) const {
    if (auto found = by_lease_.find(lease); found != by_lease_.end())
      return found->second;
    auto only = only_.find(stage);
    return only == only_.end() ? worker_id{} : only->second;
  }

private:
  std::map<domain::uuid, worker_id> by_lease_;
  std::map<stage_id, worker_id> only_; // unknown if the stage has several
};

} // namespace

topology build_topology(const actors::queries::pipeline_backlog& backlog,
                        const traffic_report& observed, domain::time_us now) {
  topology out;
  out.truncated = backlog.truncated || observed.truncated;
  for (auto& [name, queue] : backlog.queues) {
    auto traffic = observed.queues.find(name);
    out.queues[name] = {queue.name_space,
                        queue.task,
                        traffic == observed.queues.end() ? queue_traffic{}
                                                         : traffic->second,
                        queue.pending,
                        queue.dead_letters,
                        queue.approximate};
    for (auto& [group, lag] : queue.groups) {
      const stage_id id{name, group};
      out.stages[id] = stage_of(lag, observed, id, now);
    }
  }
  for (auto& [id, edge] : observed.edges) {
    const bool awaits_timer = id.via_timer && !backlog.truncated;
    if (!out.stages.contains(id.from) ||
        !(awaits_timer || backlog.queues.contains(id.to)))
      continue;
    out.queues.try_emplace(id.to);
    out.edges.emplace(id, edge);
  }
  return out;
}

topology within_namespace(topology graph, std::string_view name_space) {
  auto inside = [&](const std::string& queue) {
    return graph.queues.at(queue).name_space == name_space;
  };
  std::erase_if(graph.edges, [&](auto& edge) {
    return !inside(edge.first.from.queue) && !inside(edge.first.to);
  });
  std::set<stage_id> sources;
  std::set<std::string> ends;
  for (auto& [id, edge] : graph.edges) {
    sources.insert(id.from);
    ends.insert({id.from.queue, id.to});
  }
  std::erase_if(graph.stages, [&](auto& stage) {
    return !inside(stage.first.queue) && !sources.contains(stage.first);
  });
  std::erase_if(graph.queues, [&](auto& queue) {
    return queue.second.name_space != name_space && !ends.contains(queue.first);
  });
  return graph;
}

std::optional<bottleneck> find_bottleneck(const topology& graph) {
  std::optional<bottleneck> out;
  std::pair<int64_t, uint64_t> worst;
  for (auto& [id, stage] : graph.stages) {
    if (stage.backlog.overdue_us < bottleneck_overdue_us)
      continue;
    auto& inflow = graph.queues.at(id.queue).traffic.pushed;
    // A backlog that shrinks ranks like one that stays, so that an unused group
    // does not hide it.
    const auto growth =
      std::max<int64_t>(0, static_cast<int64_t>(inflow.recent) -
                             static_cast<int64_t>(stage.traffic.acked.recent));
    const std::pair rank{growth, stage.backlog.lag};
    if (out && rank <= worst)
      continue;
    worst = rank;
    out = describe_bottleneck(id, stage, inflow);
  }
  return out;
}

void attribute_to_limit(bottleneck& found, domain::hold_reason limit,
                        const std::optional<std::string>& key) {
  if (found.reason == bottleneck_reason::paused)
    return;
  const bool is_rate = limit == domain::hold_reason::rate_limit;
  auto message = fmt::format(
    "The {} limit of {} holds messages back.", is_rate ? "rate" : "concurrency",
    key ? "key \"" + *key + "\"" : "the group's flow policy");
  // A low rate explains a window without acks, but a concurrency limit does
  // not.
  if (is_rate && found.reason == bottleneck_reason::stalled)
    found.reason = bottleneck_reason::slow;
  else
    message += " " + found.message;
  found.limit = limit;
  found.message = std::move(message);
}

worker_list
join_workers(const traffic_report& observed,
             const std::vector<actors::queries::live_lease>& leases) {
  worker_list out;
  for (auto& [stage, traffic] : observed.stages)
    for (auto& [id, worker] : traffic.workers)
      out[{stage, id}].traffic = worker;
  const unnamed_holders unnamed{observed};
  for (auto& lease : leases) {
    const stage_id stage{lease.queue, lease.group};
    auto& holder =
      out[{stage, lease.worker.empty() ? unnamed.find(stage, lease.id)
                                       : worker_id{lease.worker}}];
    holder.lease_expires_at =
      holder.leases++ == 0
        ? lease.expires_at
        : std::min(holder.lease_expires_at, lease.expires_at);
    holder.leased_messages += lease.messages;
  }
  return out;
}

} // namespace queen::net
