#include "net/http/metrics/usage.hpp"

#include "actors/domain/stored_rows.hpp"

#include <algorithm>

namespace queen::net {

using domain::call_kind;

void usage::add(const usage& later) {
  auto longest = std::max((*this)[use::lag_max_ms], later[use::lag_max_ms]);
  for (size_t i = 0; i < static_cast<size_t>(use::sampled); ++i)
    all_[i] += later.all_[i];
  (*this)[use::lag_max_ms] = longest;
  if (later[use::sampled] != 0)
    see(later);
}

void usage::see(const usage& now) {
  std::copy(now.all_.begin() + static_cast<long>(use::sampled), now.all_.end(),
            all_.begin() + static_cast<long>(use::sampled));
}

void partition_names::learn(domain::partition_id id, const std::string& queue) {
  if (!last_ || *last_ != queue)
    last_ = std::make_shared<const std::string>(queue);
  if (names_.size() >= kept_max)
    names_.clear();
  names_.try_emplace(id, last_);
}

const std::string& partition_names::of(domain::partition_id id,
                                       const persistence::store& rows) {
  static const std::string unknown;
  if (auto i = names_.find(id); i != names_.end())
    return *i->second;
  try {
    auto queue = domain::read_row<uint64_t>(rows, domain::key::owner(id));
    if (!queue || *queue == 0)
      return unknown;
    if (auto address = domain::read_row<domain::queue_address>(
          rows, domain::key::queue_by_id(*queue)))
      learn(id, address->name);
  } catch (const persistence::read_failure&) {
    // The store has reported it; the call that is counted here has succeeded.
    return unknown;
  }
  auto i = names_.find(id);
  return i == names_.end() ? unknown : *i->second;
}

usage& usage_counter::row(const domain::uuid& tenant, std::string_view queue,
                          std::string_view group) {
  if (last_ && last_->first.queue == queue && last_->first.group == group &&
      last_->first.tenant == tenant)
    return last_->second;
  searched_.tenant = tenant;
  searched_.queue = queue;
  searched_.group = group;
  auto i = rows_.find(searched_);
  if (i != rows_.end()) {
    last_ = &*i;
    return i->second;
  }
  if (rows_.size() >= rows_max) {
    searched_.queue.clear();
    searched_.group.clear();
  }
  return rows_[searched_];
}

void usage_counter::see(const usage_key& where, const usage& found) {
  auto& at = row(where.tenant, where.queue, where.group);
  at.see(found);
  at[use::partitions_created] += found[use::partitions_created];
  at[use::partitions_deleted] += found[use::partitions_deleted];
  at[use::removed_by_age] += found[use::removed_by_age];
  at[use::removed_when_passed] += found[use::removed_when_passed];
  at[use::removed_when_waiting] += found[use::removed_when_waiting];
}

void usage_counter::count(const domain::command& asked,
                          const domain::reply& answer,
                          const persistence::store& rows, domain::time_us now,
                          uint64_t waited_ms) {
  if (auto step = std::get_if<domain::transaction>(&asked)) {
    if (auto done = std::get_if<domain::transaction_reply>(&answer))
      count(*step, *done, rows);
  } else if (auto pop = std::get_if<domain::pop>(&asked)) {
    if (auto got = std::get_if<domain::pop_reply>(&answer))
      count(*pop, *got, now, waited_ms);
  } else if (auto fetch = std::get_if<domain::fetch>(&asked)) {
    if (auto got = std::get_if<domain::fetch_reply>(&answer))
      count(*fetch, *got);
  }
}

void usage_counter::count(const domain::transaction& asked,
                          const domain::transaction_reply& answer,
                          const persistence::store& rows) {
  // Routes that judge item by item commit what they can.
  if (answer.reason != domain::refusal::none || asked.explain)
    return;
  // Most calls are about one queue, and one partition: found once.
  usage* at = nullptr;
  for (size_t i = 0; i < asked.pushes.size(); ++i) {
    if (i == 0 || asked.pushes[i].queue != asked.pushes[i - 1].queue) {
      at = &row(asked.tenant, asked.pushes[i].queue, {});
      ++(*at)[use::push_requests];
      (*at)[use::transactions] += asked.kind == call_kind::transaction;
    }
    (*at)[use::push_messages] +=
      i >= answer.pushes.size() || !answer.pushes[i].duplicate;
  }
  usage* last = nullptr;
  for (size_t i = 0; i < asked.acks.size(); ++i) {
    auto& ack = asked.acks[i];
    if (i == 0 || ack.partition != asked.acks[i - 1].partition ||
        ack.group != asked.acks[i - 1].group)
      at = &row(asked.tenant, partitions_.of(ack.partition, rows), ack.group);
    if (at != last) {
      ++(*at)[use::ack_requests];
      (*at)[use::transactions] += asked.kind == call_kind::transaction;
      last = at;
    }
    if (i >= answer.acks.size() || !answer.acks[i].success)
      continue;
    bool done = ack.status == domain::ack_status::completed;
    ++(*at)[done ? use::ack_success : use::ack_failed];
    (*at)[use::dead_letters] += answer.acks[i].dlq;
  }
}

void usage_counter::count(const domain::pop& asked,
                          const domain::pop_reply& answer, domain::time_us now,
                          uint64_t waited_ms) {
  if (asked.explain)
    return;
  auto waits = [&](usage& at) {
    ++at[use::pop_requests];
    at[use::pop_waited] += asked.wait && waited_ms > 0;
    at[use::pop_waited_ms] += asked.wait ? waited_ms : 0;
  };
  if (answer.partitions.empty()) {
    auto& at = row(asked.tenant, asked.queue.value_or(""), asked.group);
    waits(at);
    ++at[use::pop_empty];
    return;
  }
  bool first = true;
  for (auto& batch : answer.partitions) {
    partitions_.learn(batch.id, batch.queue);
    auto& at = row(asked.tenant, batch.queue, asked.group);
    if (std::exchange(first, false))
      waits(at);
    at[use::pop_messages] += batch.messages.size();
    for (auto& message : batch.messages) {
      auto lag_ms = static_cast<uint64_t>(
        std::max<domain::time_us>(0, now - message.created_at) / 1000);
      at[use::lag_ms] += lag_ms;
      at[use::lag_max_ms] = std::max(at[use::lag_max_ms], lag_ms);
    }
    at[use::conflated] += answer.conflates.value_or(asked.conflation);
    if (asked.auto_ack)
      at[use::ack_success] += batch.messages.size();
  }
}

void usage_counter::count(const domain::fetch& asked,
                          const domain::fetch_reply& answer) {
  for (auto& entry : answer.entries)
    if (!entry.records.empty())
      row(asked.tenant, entry.queue, {})[use::fetch_messages] +=
        entry.records.size();
}

} // namespace queen::net
