#include "actors/flow/key_table.hpp"

#include <vector>

namespace queen::actors {

using domain::time_us;
using standing = flow_key::standing;

key_table::key_table(domain::flow_policy policy,
                     std::optional<time_us> empty_at, size_t candidates_max,
                     size_t buckets_max)
  : policy_(std::move(policy)),
    unused_gate_(flow_gate::with(policy_.per_key, empty_at)),
    candidates_max_(candidates_max), buckets_max_(buckets_max) {
  for (const auto& named : policy_.keys)
    at(named.name).gate =
      flow_gate::with(limits_of(policy_, named.name), empty_at);
}

void key_table::configure(flow_key& key) const {
  const auto* named = find_named_key(policy_, key.name);
  key.named = named != nullptr;
  key.weight = named ? named->weight : 1;
  key.priority = named ? named->priority : 0;
}

void key_table::change(domain::flow_policy policy) {
  policy_ = std::move(policy);
  for (const auto& named : policy_.keys)
    at(named.name);
  unused_gate_.change(policy_.per_key, now_);
  std::vector<flow_key*> all;
  for (auto& [name, key] : keys_) {
    unlist(key);
    const bool was_named = key.named;
    configure(key);
    const bool differs = key.refilling || was_named || key.named;
    key.gate.change(limits_of(policy_, name), now_);
    refilling_ -= key.refilling ? 1 : 0;
    key.refilling = differs;
    refilling_ += key.refilling ? 1 : 0;
    key.service = 0;
    all.push_back(&key);
  }
  levels_.clear();
  for (auto* key : all)
    refresh(*key);
}

flow_key& key_table::at(std::string_view name) {
  const auto [position, created] =
    keys_.try_emplace(std::string{name}, flow_key{unused_gate_});
  auto& key = position->second;
  if (created) {
    key.name = position->first;
    key.serial = ++last_serial_;
    configure(key);
  }
  return key;
}

flow_key* key_table::find(std::string_view name) {
  const auto found = keys_.find(std::string{name});
  return found == keys_.end() ? nullptr : &found->second;
}

// -- indexes ------------------------------------------------------------------

bool key_table::lacks_bucket(const flow_key& key) const {
  return key.gate.bucket && !key.refilling && !key.named &&
         refilling_ >= buckets_max_;
}

// A key that the policy used to name may be full before the unused keys are.
time_us key_table::refilled_at(const flow_key& key) const {
  return std::max(key.gate.full_at(), key.named ? 0 : unused_gate_.full_at());
}

standing key_table::standing_of(const flow_key& key) const {
  if (key.ready.empty())
    return standing::idle;
  if (key.gate.tokens(now_) == 0)
    return standing::no_token;
  if (lacks_bucket(key))
    return standing::no_bucket;
  return key.gate.has_slot() ? standing::open : standing::no_slot;
}

key_table::ranking* key_table::ranking_of(standing state) {
  switch (state) {
  case standing::open:
    return &open_;
  case standing::no_slot:
    return &no_slot_;
  case standing::no_token:
    return &no_token_;
  case standing::no_bucket:
    return &no_bucket_;
  case standing::idle:
    break;
  }
  return nullptr;
}

void key_table::unlist(flow_key& key) {
  if (auto* keys = ranking_of(key.state))
    keys->erase(key.position);
  if (std::exchange(key.state, standing::idle) == standing::open)
    levels_[key.priority].open_weight -= key.weight;
  if (key.wake_at != 0)
    timers_.erase({std::exchange(key.wake_at, 0), key.serial});
  if (spilled_.erase(key.serial) != 0)
    refills_.erase({-key.priority, key.serial});
}

void key_table::list(flow_key& key) {
  key.state = standing_of(key);
  if (auto* keys = ranking_of(key.state)) {
    key.position = {-key.priority, key.service, key.ready.begin()->first,
                    key.serial};
    keys->emplace(key.position, &key);
  }
  if (key.state == standing::open)
    levels_[key.priority].open_weight += key.weight;
  if (key.state == standing::no_token)
    key.wake_at = key.gate.next_token_at();
  else if (key.refilling)
    key.wake_at = refilled_at(key);
  if (key.wake_at != 0)
    timers_.emplace(std::pair{key.wake_at, key.serial}, &key);
  if (key.spilled.done())
    return;
  spilled_.insert(key.serial);
  if (key.ready.size() <= share() / 4)
    refills_.emplace(std::pair{-key.priority, key.serial}, &key);
}

void key_table::refresh(flow_key& key) {
  const bool was_open = key.state == standing::open;
  unlist(key);
  if (key.refilling && refilled_at(key) <= now_) {
    key.refilling = false;
    --refilling_;
  }
  if (!key.named && !key.refilling && key.partitions == 0 &&
      key.spilled.done()) {
    keys_.erase(std::string{key.name});
    return;
  }
  if (!was_open) // it saves no credit
    key.service = std::max(key.service, levels_[key.priority].clock);
  list(key);
}

// When all token buckets are in use, a key without one moves to `no_bucket_`
// only once it is first in its list, which avoids a pass over all keys.
void key_table::admit_waiting_for_bucket() {
  if (refilling_ >= buckets_max_) {
    for (const auto* keys : {&open_, &no_slot_})
      while (!keys->empty() && lacks_bucket(*keys->begin()->second))
        refresh(*keys->begin()->second);
    return;
  }
  for (auto room = buckets_max_ - refilling_; room > 0 && !no_bucket_.empty();
       --room)
    refresh(*no_bucket_.begin()->second);
}

void key_table::advance(time_us now) {
  now_ = std::max(now_, now);
  while (!timers_.empty() && timers_.begin()->first.first <= now_)
    refresh(*timers_.begin()->second);
  admit_waiting_for_bucket();
}

// -- order --------------------------------------------------------------------

flow_key* key_table::first(bool leases) const {
  auto* best = open_.empty() ? nullptr : open_.begin()->second;
  if (!leases && !no_slot_.empty() &&
      (!best || no_slot_.begin()->first < best->position))
    best = no_slot_.begin()->second;
  if (!best)
    return nullptr;
  // Priority is strict, also while a key's candidates are being read.
  for (const auto& [order, key] : refills_) {
    if (key->priority <= best->priority)
      break;
    if (allowance(*key, leases) > 0)
      return nullptr;
  }
  return best;
}

uint32_t key_table::allowance(const flow_key& key, bool leases) const {
  return (leases && !key.gate.has_slot()) || lacks_bucket(key)
           ? 0
           : key.gate.tokens(now_);
}

void key_table::charge(flow_key& key, int64_t messages) {
  auto& level = levels_[key.priority];
  const auto weight =
    level.open_weight + (key.state == standing::open ? 0 : key.weight);
  level.clock += static_cast<double>(messages) / static_cast<double>(weight);
  key.service += static_cast<double>(messages) / key.weight;
}

void key_table::take_tokens(flow_key& key, uint32_t count) {
  if (!key.gate.bucket)
    return;
  key.gate.bucket->take(count, now_);
  if (!std::exchange(key.refilling, true))
    ++refilling_;
}

domain::hold_reason key_table::any_hold() const {
  if (!no_slot_.empty())
    return domain::hold_reason::concurrency_limit;
  return no_token_.empty() && no_bucket_.empty()
           ? domain::hold_reason::ready
           : domain::hold_reason::rate_limit;
}

bool key_table::buckets_are_full() const {
  return refilling_ == 0 && unused_gate_.full_at() <= now_;
}

size_t key_table::share() const {
  return std::max<size_t>(
    candidates_max_ / 2 / std::max<size_t>(keys_.size(), 1), 1);
}

} // namespace queen::actors
