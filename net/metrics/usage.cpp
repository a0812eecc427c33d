#include "net/metrics/usage.hpp"

#include "net/metrics/commit_latency.hpp"

#include <algorithm>

namespace queen::net {

namespace {

constexpr auto first_gauge = static_cast<size_t>(metric::sampled);
constexpr auto gauges_end = static_cast<size_t>(metric::commit_us);

} // namespace

void usage::add(const usage& later) {
  for (size_t i = 0; i < metric_count; ++i) {
    const auto id = static_cast<metric>(i);
    if (id == metric::lag_max_ms || id == metric::commit_max_us)
      values_[i] = std::max(values_[i], later.values_[i]);
    else if (i < first_gauge || i >= gauges_end)
      values_[i] += later.values_[i];
  }
  if (later[metric::sampled] != 0)
    set_sampled(later);
}

void usage::set_sampled(const usage& sample) {
  for (auto i = first_gauge; i < gauges_end; ++i)
    values_[i] = sample.values_[i];
}

usage& usage_counter::row(const domain::uuid& tenant, std::string_view queue,
                          std::string_view group) {
  if (last_ && last_->first.queue == queue && last_->first.group == group &&
      last_->first.tenant == tenant)
    return last_->second;
  lookup_key_.tenant = tenant;
  lookup_key_.queue = queue;
  lookup_key_.group = group;
  auto entry = rows_.find(lookup_key_);
  if (entry != rows_.end()) {
    last_ = &*entry;
    return entry->second;
  }
  if (rows_.size() >= rows_max) {
    lookup_key_.queue.clear();
    lookup_key_.group.clear();
  }
  return rows_[lookup_key_];
}

void usage_counter::count_internal(const domain::uuid& tenant,
                                   std::string_view queue, uint64_t messages) {
  row(tenant, queue, {})[metric::push_messages] += messages;
}

void usage_counter::record_commit(const domain::uuid& tenant,
                                  uint64_t latency_us) {
  add_commit(row(tenant, {}, {}), latency_us);
}

void usage_counter::record_sample(const usage_key& key, const usage& sample) {
  auto& target = row(key.tenant, key.queue, key.group);
  target.set_sampled(sample);
  target[metric::partitions_created] += sample[metric::partitions_created];
  target[metric::partitions_deleted] += sample[metric::partitions_deleted];
  target[metric::removed_by_age] += sample[metric::removed_by_age];
  target[metric::removed_when_completed] +=
    sample[metric::removed_when_completed];
  target[metric::removed_when_waiting] += sample[metric::removed_when_waiting];
}

void usage_counter::count(const transaction_facts& facts) {
  for (const auto& run : facts.pushes) {
    auto& counters = row(facts.tenant, run.queue, {});
    ++counters[metric::push_requests];
    counters[metric::transactions] += facts.is_transaction;
    counters[metric::push_messages] += run.stored;
  }
  for (const auto& run : facts.timers)
    if (run.fired > 0)
      count_internal(facts.tenant, run.queue, run.fired);
  const usage* previous = nullptr;
  for (const auto& run : facts.acks) {
    auto& counters = row(facts.tenant, run.queue, run.group);
    if (std::exchange(previous, &counters) != &counters) {
      ++counters[metric::ack_requests];
      counters[metric::transactions] += facts.is_transaction;
    }
    counters[metric::ack_success] += run.acked;
    counters[metric::ack_failed] += run.failed;
    counters[metric::dead_letters] += run.dead_letters;
  }
}

void usage_counter::count(const domain::pop& command,
                          const domain::pop_reply& reply, domain::time_us now,
                          uint64_t waited_ms) {
  if (command.explain)
    return;
  auto count_request = [&](usage& counters) {
    ++counters[metric::pop_requests];
    counters[metric::pop_waited] += command.wait && waited_ms > 0;
    counters[metric::pop_waited_ms] += command.wait ? waited_ms : 0;
  };
  if (reply.partitions.empty()) {
    auto& counters =
      row(command.tenant, command.queue.value_or(""), command.group);
    count_request(counters);
    ++counters[metric::pop_empty];
    return;
  }
  bool first = true;
  for (auto& batch : reply.partitions) {
    auto& counters = row(command.tenant, batch.queue, command.group);
    if (std::exchange(first, false))
      count_request(counters);
    counters[metric::pop_messages] += batch.messages.size();
    for (auto& message : batch.messages) {
      auto lag_ms = static_cast<uint64_t>(
        std::max<domain::time_us>(0, now - message.created_at) / 1000);
      counters[metric::lag_ms] += lag_ms;
      counters[metric::lag_max_ms] =
        std::max(counters[metric::lag_max_ms], lag_ms);
    }
    counters[metric::conflated] += reply.conflates.value_or(command.conflation);
    if (command.auto_ack)
      counters[metric::ack_success] += batch.messages.size();
  }
}

void usage_counter::count(const domain::fetch& command,
                          const domain::fetch_reply& reply) {
  for (auto& entry : reply.entries)
    if (!entry.records.empty())
      row(command.tenant, entry.queue, {})[metric::fetch_messages] +=
        entry.records.size();
}

} // namespace queen::net
