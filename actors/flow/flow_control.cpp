#include "actors/flow/flow_control.hpp"

namespace queen::actors {

using domain::hold_reason;
using domain::partition_id;
using domain::time_us;

namespace {

// A slice of a key's scan reads three rows for each partition.
constexpr size_t key_scan_rows_min = 4, key_scan_rows_max = 256;

time_us earliest(time_us a, time_us b) {
  return a == 0 || (b != 0 && b < a) ? b : a;
}

/// The most candidates that each key can keep within `target`; at least 1.
size_t level_within(const std::vector<flow_key*>& keys, size_t target) {
  size_t low = 1, high = std::max<size_t>(target, 1);
  while (low < high) {
    const auto level = high - (high - low) / 2;
    size_t kept = 0;
    for (const auto* key : keys)
      kept += std::min(key->ready.size(), level);
    if (kept <= target)
      low = level;
    else
      high = level - 1;
  }
  return low;
}

} // namespace

flow_control::flow_control(const domain::flow_policy& policy,
                           std::optional<time_us> empty_at, name_lookup name_of,
                           size_t candidates_max)
  : keys_(policy, empty_at, candidates_max),
    group_(flow_gate::with(policy.group, empty_at)),
    name_of_(std::move(name_of)) {}

bool flow_control::change(const domain::flow_policy& policy, time_us now) {
  advance(now);
  if (policy == keys_.policy())
    return false;
  const bool rekeyed = policy.key_separator != keys_.policy().key_separator;
  if (rekeyed) {
    for (auto& [partition, moved] : members_) {
      detach(partition, moved);
      moved.key = &keys_.at(key_of(policy, name_of_(partition)));
      attach(partition, moved);
    }
    keys_.for_each([](flow_key& key) {
      key.spilled = {};
      key.spilled_estimate = 0;
    });
  }
  group_.change(policy.group, keys_.now());
  keys_.change(policy);
  return rekeyed;
}

time_us flow_control::next_wakeup() const {
  const auto at = earliest(keys_.next_wakeup(), leases_.next_probe_at());
  return candidates_ > 0 && group_.tokens(keys_.now()) == 0
           ? earliest(at, group_.next_token_at())
           : at;
}

bool flow_control::is_disposable(time_us empty_at) const {
  const auto now = keys_.now();
  const auto refilled = [&](const domain::flow_limits& limits) {
    return flow_gate::with(limits, empty_at).full_at() <= now;
  };
  const auto& named = policy().keys;
  return group_.full_at() <= now && keys_.buckets_are_full() &&
         refilled(policy().group) && refilled(policy().per_key) &&
         std::all_of(named.begin(), named.end(),
                     [&](const auto& key) { return refilled(key.limits); });
}

// -- members ------------------------------------------------------------------

void flow_control::attach(partition_id partition, const member& added) {
  auto& key = *added.key;
  ++key.partitions;
  for (auto* gate : {&key.gate, &group_}) {
    gate->slots += added.slots();
    gate->reserved += added.reserved;
  }
  if (added.ready_since) {
    key.ready.emplace(*added.ready_since, partition);
    ++candidates_;
  }
}

void flow_control::detach(partition_id partition, const member& removed) {
  auto& key = *removed.key;
  --key.partitions;
  for (auto* gate : {&key.gate, &group_}) {
    gate->slots -= removed.slots();
    gate->reserved -= removed.reserved;
  }
  if (removed.ready_since) {
    key.ready.erase({*removed.ready_since, partition});
    --candidates_;
  }
}

/// Every change of a member goes through here, which keeps the totals right.
template <class Change>
void flow_control::update(partition_id partition, Change change) {
  auto found = members_.find(partition);
  if (found == members_.end()) {
    auto& key = keys_.at(key_of(policy(), name_of_(partition)));
    found = members_.emplace(partition, member{&key}).first;
  } else {
    detach(partition, found->second);
  }
  auto& changed = found->second;
  auto& key = *changed.key;
  change(changed);
  if (changed.ready_since || changed.claims > 0 || changed.leased)
    attach(partition, changed);
  else
    members_.erase(found);
  keys_.refresh(key);
}

// -- candidates ---------------------------------------------------------------

void flow_control::add_candidate(partition_id partition, time_us since) {
  update(partition, [&](member& added) { added.ready_since = since; });
}

void flow_control::remove_candidate(partition_id partition) {
  const auto found = members_.find(partition);
  if (found != members_.end() && found->second.ready_since)
    update(partition, [](member& removed) { removed.ready_since.reset(); });
}

bool flow_control::defer(partition_id partition) {
  if (!keys_.has_spilled())
    return false;
  auto name = name_of_(partition);
  auto* key = keys_.find(key_of(policy(), name));
  // A key that is nearly out of candidates takes it, so that its scan ends once
  // the backlog is gone.
  if (!key || key->spilled.done() || key->ready.size() <= keys_.share() / 8)
    return false;
  key->spilled.include(std::move(name));
  ++key->spilled_estimate;
  return true;
}

void flow_control::spill_newest(flow_key& key, size_t kept,
                                eviction& out) const {
  auto candidate = key.ready.rbegin();
  for (auto left = key.ready.size(); left > kept; --left, ++candidate) {
    out.partitions.push_back(candidate->second);
    key.spilled.include(name_of_(candidate->second));
    ++key.spilled_estimate;
  }
}

// If there are too many keys, unnamed ones are dropped whole: first those that
// are at a limit, then the newest.
flow_control::eviction flow_control::evict(size_t target) {
  std::vector<flow_key*> keys;
  keys_.for_each([&](flow_key& key) {
    if (!key.ready.empty())
      keys.push_back(&key);
  });
  const auto order = [](const flow_key* key) {
    return std::tuple{!key->named, key->state != flow_key::standing::open,
                      *key->ready.begin()};
  };
  std::sort(keys.begin(), keys.end(),
            [&](auto* a, auto* b) { return order(a) < order(b); });
  eviction out;
  for (; keys.size() > target && !keys.back()->named; keys.pop_back()) {
    auto& key = *keys.back();
    auto lowest = key.spilled.done() ? UINT64_MAX : partition_id{0};
    for (const auto& [since, partition] : key.ready) {
      out.partitions.push_back(partition);
      lowest = std::min(lowest, partition);
    }
    out.rescan_from = std::min(out.rescan_from.value_or(lowest), lowest);
    key.spilled = {};
    key.spilled_estimate = 0;
  }
  const auto level = level_within(keys, target);
  for (auto* key : keys)
    if (key->ready.size() > level) {
      spill_newest(*key, level, out);
      keys_.refresh(*key);
    }
  return out;
}

std::optional<flow_control::key_scan> flow_control::next_key_scan() const {
  const auto* key = keys_.next_refill();
  if (!key)
    return std::nullopt;
  return key_scan{
    std::string{key->name}, key->spilled.from(),
    std::clamp(keys_.share(), key_scan_rows_min, key_scan_rows_max)};
}

void flow_control::key_scanned(const std::string& name,
                               std::optional<std::string> next, size_t found) {
  auto& key = keys_.at(name);
  key.spilled.advance(std::move(next));
  key.spilled_estimate -= key.spilled.done()
                            ? key.spilled_estimate
                            : std::min<uint64_t>(key.spilled_estimate, found);
  keys_.refresh(key);
}

// -- decisions ----------------------------------------------------------------

uint32_t flow_control::group_allowance(bool leases) const {
  return leases && !group_.has_slot() ? 0 : group_.tokens(keys_.now());
}

std::optional<flow_control::choice> flow_control::choose(bool leases) const {
  const auto* key = keys_.first(leases);
  const auto messages =
    key ? std::min(group_allowance(leases), keys_.allowance(*key, leases)) : 0;
  if (messages == 0)
    return std::nullopt;
  return choice{key->ready.begin()->second, messages, key->priority};
}

uint32_t flow_control::allowance(partition_id partition, bool leases) const {
  return std::min(group_allowance(leases),
                  keys_.allowance(*members_.at(partition).key, leases));
}

hold_reason flow_control::hold() const {
  if (candidates_ == 0)
    return hold_reason::ready;
  const auto own = group_.usage(keys_.now()).held_by;
  return own != hold_reason::ready ? own : keys_.any_hold();
}

domain::flow_reply flow_control::report(const domain::describe_flow& request) {
  domain::flow_reply out{true, policy(), group_.usage(keys_.now())};
  keys_.for_each([&](const flow_key& key) {
    auto usage = key.gate.usage(keys_.now());
    if (key.state == flow_key::standing::no_bucket)
      usage.held_by = hold_reason::rate_limit;
    const bool held = usage.held_by != hold_reason::ready;
    if (held || (key.partitions > 0 && !request.held_only))
      out.keys.push_back({std::string{key.name}, usage,
                          key.ready.size() + key.spilled_estimate,
                          !key.spilled.done()});
  });
  const auto shown = std::min<size_t>(out.keys.size(), request.keys_max);
  std::partial_sort(
    out.keys.begin(), out.keys.begin() + static_cast<ptrdiff_t>(shown),
    out.keys.end(), [](const auto& a, const auto& b) {
      return std::tie(b.waiting, a.key) < std::tie(a.waiting, b.key);
    });
  out.keys.resize(shown);
  return out;
}

// -- claims -------------------------------------------------------------------

// One message is charged in advance, so that concurrent pops take turns.
void flow_control::begin_claim(pop_id pop, partition_id partition,
                               uint32_t messages_max, bool leases) {
  claims_[pop].push_back({++last_claim_, partition, messages_max, leases});
  open_claims_.insert(last_claim_);
  update(partition, [&](member& claimed) {
    claimed.ready_since.reset();
    ++claimed.claims;
    claimed.leasing_claims += leases ? 1 : 0;
    claimed.reserved += messages_max;
    keys_.charge(*claimed.key, 1);
  });
}

void flow_control::end_claim(pop_id pop, uint32_t messages) {
  const auto found = claims_.find(pop);
  if (found == claims_.end())
    return; // it began before the policy
  auto& last = found->second.back();
  ENSURE(messages <= last.reserved);
  update(last.partition, [&](member& claimed) {
    claimed.reserved -= std::exchange(last.reserved, messages) - messages;
    keys_.charge(*claimed.key, int64_t{messages} - 1);
  });
  if (messages > 0)
    return;
  release(last);
  found->second.pop_back();
  if (found->second.empty())
    claims_.erase(found);
}

// Tokens are taken only now, so the rate bound holds for the entries' stamps.
void flow_control::commit(pop_id pop) {
  const auto found = claims_.find(pop);
  if (found == claims_.end())
    return;
  for (auto& granted : found->second) {
    const auto messages = std::exchange(granted.reserved, 0);
    open_claims_.erase(granted.number);
    if (group_.bucket)
      group_.bucket->take(messages, keys_.now());
    update(granted.partition, [&](member& claimed) {
      claimed.reserved -= messages;
      keys_.take_tokens(*claimed.key, messages);
    });
  }
}

void flow_control::close(pop_id pop) {
  if (const auto ended = claims_.extract(pop))
    for (const auto& each : ended.mapped())
      release(each);
}

void flow_control::release(const claim& ended) {
  open_claims_.erase(ended.number);
  update(ended.partition, [&](member& claimed) {
    --claimed.claims;
    claimed.leasing_claims -= ended.leases ? 1 : 0;
    claimed.reserved -= ended.reserved;
  });
}

// -- leases -------------------------------------------------------------------

void flow_control::set_leased(partition_id partition, bool leased) {
  const auto found = members_.find(partition);
  if (leased != (found != members_.end() && found->second.leased))
    update(partition, [&](member& changed) { changed.leased = leased; });
}

void flow_control::on_cursor(partition_id partition,
                             const domain::cursor_record& cursor) {
  if (cursor.lease_id.nil())
    leases_.release(partition);
  else
    leases_.hold(partition, cursor.lease_id, cursor.expires_at);
  set_leased(partition, !cursor.lease_id.nil());
}

void flow_control::on_lease_ended(partition_id partition,
                                  const domain::uuid& lease) {
  if (leases_.lease_of(partition) == lease)
    on_cursor(partition, {});
}

void flow_control::on_probed(partition_id partition, time_us until) {
  if (!leases_.is_probing(partition))
    return;
  if (until == 0)
    on_cursor(partition, {});
  else
    leases_.hold(partition, leases_.lease_of(partition), until);
}

} // namespace queen::actors
