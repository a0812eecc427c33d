#include "net/metrics/traffic_counter.hpp"

#include <algorithm>

namespace queen::net {

namespace {

constexpr size_t worker_leases_max = 32;
// Every input gets an edge to every output, so their product needs a bound.
constexpr size_t transaction_inputs_max = 16;

/// Finds a tuple key without copying its strings. Clang 14 cannot compare a
/// tuple of strings with a tuple of views directly.
template <class... Parts>
struct key_view {
  using view = std::tuple<Parts...>;
  view key;

  friend bool operator<(const key_view& a, const view& b) { return a.key < b; }
  friend bool operator<(const view& a, const key_view& b) { return a < b.key; }
};
using stream_lookup =
  key_view<const domain::uuid&, std::string_view, std::string_view>;
using worker_lookup = key_view<std::string_view, std::string_view>;
using edge_lookup = key_view<std::string_view, bool>;

/// Stands for the queues of a pop by labels, as in `shop.*`.
std::string label_pattern(const domain::pop& command) {
  return (command.name_space.empty() ? "*" : command.name_space) + "." +
         (command.task.empty() ? "*" : command.task);
}

traffic_count read_count(const rolling_count& count, int64_t second) {
  return {count.total(), count.recent(second)};
}

} // namespace

consumption traffic_counter::consumption_counts::read(int64_t second) const {
  return {read_count(popped, second), read_count(acked, second),
          read_count(failed, second)};
}

// -- finding entries ----------------------------------------------------------

bool traffic_counter::within(size_t used, size_t limit, traffic_time time) {
  if (used >= limit)
    skipped_at_ = time.second;
  return used < limit;
}

traffic_counter::stream* traffic_counter::stream_for(const domain::uuid& tenant,
                                                     std::string_view queue,
                                                     std::string_view group,
                                                     traffic_time time) {
  if (queue.empty())
    return nullptr;
  auto found = streams_.find(stream_lookup{{tenant, queue, group}});
  if (found == streams_.end()) {
    if (!within(streams_.size(), limits_.streams, time))
      return nullptr;
    found =
      streams_.try_emplace({tenant, std::string{queue}, std::string{group}})
        .first;
  }
  found->second.last_second = time.second;
  return &found->second;
}

traffic_counter::worker* traffic_counter::worker_for(stream& stage,
                                                     std::string_view name,
                                                     std::string_view address,
                                                     traffic_time time) {
  if (!name.empty())
    address = {};
  auto found = stage.workers.find(worker_lookup{{name, address}});
  if (found == stage.workers.end()) {
    if (!within(workers_, limits_.workers, time))
      return nullptr;
    ++workers_;
    auto id = std::make_shared<const worker_id>(
      worker_id{std::string{name}, std::string{address}});
    found = stage.workers.try_emplace({id->name, id->address}).first;
    found->second.address = id->address;
    found->second.id = std::move(id);
  }
  found->second.last = time;
  return &found->second;
}

traffic_counter::worker*
traffic_counter::lease_holder(stream& stage, const domain::uuid& lease,
                              bool released, traffic_time time) {
  for (auto* leases : {&leases_, &previous_leases_}) {
    const auto found = leases->find(lease);
    if (found == leases->end())
      continue;
    auto& [id, partitions] = found->second;
    auto* holder = worker_for(stage, id->name, id->address, time);
    if (released && --partitions == 0)
      leases->erase(found);
    return holder;
  }
  return nullptr;
}

void traffic_counter::remember_lease(const domain::pop_reply& reply,
                                     worker& holder) {
  if (leases_.size() >= limits_.leases) {
    leases_.swap(previous_leases_);
    leases_.clear();
  }
  const auto& lease = reply.lease_id;
  leases_.try_emplace(lease, open_lease{holder.id, reply.partitions.size()});
  if (!holder.id->name.empty())
    return;
  if (holder.leases.size() < worker_leases_max)
    holder.leases.push_back(lease);
  else
    holder.leases[holder.next_lease++ % worker_leases_max] = lease;
}

// -- counting -----------------------------------------------------------------

void traffic_counter::count(const domain::pop& command,
                            const domain::pop_reply& reply,
                            std::string_view client_address,
                            traffic_time time) {
  if (command.explain)
    return;
  auto count_pop = [&](std::string_view queue, uint64_t messages) {
    auto* stage = stream_for(command.tenant, queue, command.group, time);
    if (!stage)
      return;
    auto add_to = [&](consumption_counts& counts) {
      counts.popped.add(messages, time.second);
      if (command.auto_ack)
        counts.acked.add(messages, time.second);
    };
    add_to(stage->counts);
    auto* holder = worker_for(*stage, command.worker, client_address, time);
    if (!holder)
      return;
    add_to(holder->counts);
    if (command.older_sdk)
      holder->older_sdk_second = time.second;
    if (holder->address != client_address)
      holder->address = client_address;
    if (messages > 0 && !reply.lease_id.nil())
      remember_lease(reply, *holder);
  };
  auto& batches = reply.partitions;
  if (batches.empty() && command.queue)
    count_pop(*command.queue, 0);
  else if (batches.empty() && command.older_sdk) // so that an alert names it
    count_pop(label_pattern(command), 0);
  uint64_t messages = 0;
  for (size_t i = 0; i < batches.size(); ++i) {
    messages += batches[i].messages.size();
    if (i + 1 == batches.size() || batches[i + 1].queue != batches[i].queue)
      count_pop(batches[i].queue, std::exchange(messages, 0));
  }
}

void traffic_counter::count_acks(const transaction_facts& facts,
                                 traffic_time time) {
  for (const auto& run : facts.acks) {
    auto* stage = stream_for(facts.tenant, run.queue, run.group, time);
    if (!stage)
      continue;
    if (!std::ranges::contains(inputs_, stage) &&
        within(inputs_.size(), transaction_inputs_max, time))
      inputs_.push_back(stage);
    auto add_to = [&](consumption_counts& counts) {
      counts.acked.add(run.acked, time.second);
      if (run.failed > 0)
        counts.failed.add(run.failed, time.second);
    };
    add_to(stage->counts);
    // With several runs, a later one may belong to the same partition.
    const bool released = run.released && facts.acks.size() == 1;
    auto* holder =
      run.lease ? lease_holder(*stage, *run.lease, released, time) : nullptr;
    if (!holder)
      continue;
    add_to(holder->counts);
    if (run.last_error) {
      holder->last_error = *run.last_error;
      holder->last_failed = time.now;
    }
  }
}

void traffic_counter::count_output(std::string_view queue, bool via_timer,
                                   uint64_t messages, traffic_time time) {
  for (auto* input : inputs_) {
    auto found = input->edges.find(edge_lookup{{queue, via_timer}});
    if (found == input->edges.end()) {
      if (!within(edges_, limits_.edges, time))
        continue;
      ++edges_;
      found = input->edges.try_emplace({std::string{queue}, via_timer}).first;
    }
    found->second.messages.add(messages, time.second);
    found->second.last = time;
  }
}

void traffic_counter::count(const transaction_facts& facts, traffic_time time) {
  inputs_.clear();
  count_acks(facts, time);
  for (const auto& run : facts.pushes) {
    if (run.stored == 0)
      continue;
    if (auto* output = stream_for(facts.tenant, run.queue, {}, time)) {
      output->pushed.add(run.stored, time.second);
      if (facts.acks.empty())
        output->external.add(run.stored, time.second);
    }
    count_output(run.queue, false, run.stored, time);
  }
  for (const auto& run : facts.timers) {
    if (run.fired > 0)
      count_internal(facts.tenant, run.queue, run.fired, time);
    if (run.scheduled > 0)
      count_output(run.queue, true, run.scheduled, time);
  }
}

void traffic_counter::count_internal(const domain::uuid& tenant,
                                     std::string_view queue, uint64_t messages,
                                     traffic_time time) {
  if (auto* output = stream_for(tenant, queue, {}, time))
    output->pushed.add(messages, time.second);
}

// -- reading ------------------------------------------------------------------

void traffic_counter::expire(int64_t second) {
  if (second - expired_at_ < 60)
    return;
  expired_at_ = second;
  for (auto& [key, entry] : streams_) {
    workers_ -= std::erase_if(entry.workers, [&](auto& named) {
      return second - named.second.last.second >= worker_idle_s;
    });
    edges_ -= std::erase_if(entry.edges, [&](auto& output) {
      return second - output.second.last.second >= idle_s;
    });
  }
  // A stream is at least as recent as its edges and workers, so those are gone.
  std::erase_if(streams_, [&](auto& entry) {
    return second - entry.second.last_second >= idle_s;
  });
}

traffic_report traffic_counter::report(const domain::uuid& tenant,
                                       int64_t second) const {
  traffic_report out;
  out.truncated = skipped_at_ && second - *skipped_at_ < worker_idle_s;
  const std::string_view none;
  for (auto it = streams_.lower_bound(stream_lookup{{tenant, none, none}});
       it != streams_.end() && std::get<0>(it->first) == tenant; ++it) {
    const stage_id id{std::get<1>(it->first), std::get<2>(it->first)};
    auto& entry = it->second;
    if (id.group.empty()) {
      out.queues[id.queue] = {read_count(entry.pushed, second),
                              read_count(entry.external, second)};
      continue;
    }
    auto& stage = out.stages[id];
    stage.counts = entry.counts.read(second);
    for (auto& [key, holder] : entry.workers)
      stage.workers[*holder.id] = {
        holder.counts.read(second),
        holder.address,
        holder.last_error,
        holder.last.now,
        holder.last_failed,
        holder.leases,
        holder.older_sdk_second &&
          holder.last.second - *holder.older_sdk_second < older_sdk_mark_s};
    for (auto& [key, output] : entry.edges)
      out.edges[{id, std::get<0>(key), std::get<1>(key)}] = {
        read_count(output.messages, second), output.last.now};
  }
  return out;
}

} // namespace queen::net
