#include "actors/consumer_group/waiting_pops.hpp"

#include "config/ensure.hpp"

namespace queen::actors {

namespace {

template <class Set, class Value>
void erase_present(Set& values, const Value& value) {
  const auto erased = values.erase(value);
  ENSURE(erased == 1);
}

template <class Key>
void erase_ticket(std::map<Key, std::set<ticket_id>>& index, const Key& key,
                  ticket_id id) {
  const auto found = index.find(key);
  ENSURE(found != index.end());
  erase_present(found->second, id);
  if (found->second.empty())
    index.erase(found);
}

} // namespace

void waiting_pops::index(ticket_id id, const pop_limits& limits) {
  reconsidered_.insert(id);
  if (limits.wait)
    deadlines_.insert({limits.deadline, id});
  if (limits.only)
    pinned_[*limits.only].insert(id);
  else if (limits.name)
    unknown_[*limits.name].insert(id);
  else
    seekers_.insert(id);
  if (!limits.leases && !limits.only && !limits.name)
    auto_ack_seekers_.insert(id);
}

void waiting_pops::unindex(ticket_id id, const pop_limits& limits) {
  reconsidered_.erase(id);
  auto_ack_seekers_.erase(id);
  held_.erase(id);
  if (limits.wait)
    erase_present(deadlines_, std::pair{limits.deadline, id});
  if (limits.only)
    erase_ticket(pinned_, *limits.only, id);
  else if (limits.name)
    erase_ticket(unknown_, *limits.name, id);
  else
    erase_present(seekers_, id);
}

void waiting_pops::set_phase(ticket_id id, phase next) {
  auto& pop = at(id);
  if (pop.state == phase::seeking)
    unindex(id, pop.limits);
  pop.state = next;
  if (next == phase::seeking)
    index(id, pop.limits);
}

void waiting_pops::add(ticket_id id, pop_limits limits) {
  if (limits.name)
    named_[*limits.name].insert(id);
  tickets_.emplace(id, ticket{std::move(limits)});
  set_phase(id, phase::seeking);
}

void waiting_pops::remove(ticket_id id) {
  const auto* pop = find(id);
  if (!pop)
    return;
  set_phase(id, phase::ending);
  if (const auto& name = pop->limits.name)
    erase_ticket(named_, *name, id);
  tickets_.erase(id);
  ENSURE(seekers_.size() + pinned_.size() + unknown_.size() <= size());
}

waiting_pops::ticket* waiting_pops::find(ticket_id id) {
  const auto found = tickets_.find(id);
  return found == tickets_.end() ? nullptr : &found->second;
}

bool waiting_pops::is_parked(ticket_id id) const {
  const auto found = tickets_.find(id);
  return found != tickets_.end() && found->second.state == phase::seeking &&
         found->second.granted == 0;
}

void waiting_pops::rebind(ticket_id id,
                          std::optional<domain::partition_id> partition) {
  const auto state = at(id).state;
  set_phase(id, phase::ending);
  at(id).limits.only = partition;
  set_phase(id, state);
}

void waiting_pops::bind(const std::string& name,
                        domain::partition_id partition) {
  if (const auto waiting = named_.find(name); waiting != named_.end())
    for (const auto id : waiting->second)
      if (at(id).limits.only < partition) // ids increase
        rebind(id, partition);
}

void waiting_pops::unbind_all() {
  for (const auto& [id, pop] : tickets_)
    if (pop.limits.name && pop.limits.only)
      rebind(id, std::nullopt);
}

std::vector<std::string> waiting_pops::unknown_names() const {
  std::vector<std::string> out;
  out.reserve(unknown_.size());
  for (const auto& [name, waiting] : unknown_)
    out.push_back(name);
  return out;
}

void waiting_pops::set_held(ticket_id id, bool held) {
  if (held)
    held_.insert(id);
  else
    held_.erase(id);
}

void waiting_pops::reconsider(ticket_id id) {
  if (at(id).state == phase::seeking)
    reconsidered_.insert(id);
}

void waiting_pops::reconsider_pinned(domain::partition_id partition) {
  if (const auto found = pinned_.find(partition); found != pinned_.end())
    reconsidered_.insert(found->second.begin(), found->second.end());
}

void waiting_pops::reconsider_due(domain::time_us until) {
  for (auto due = deadlines_.begin();
       due != deadlines_.end() && due->first <= until; ++due)
    reconsidered_.insert(due->second);
  reconsidered_.insert(held_.begin(), held_.end());
}

void waiting_pops::reconsider_all() {
  for (const auto& [id, pop] : tickets_)
    reconsider(id);
}

std::optional<ticket_id> waiting_pops::take_reconsidered() {
  if (reconsidered_.empty())
    return std::nullopt;
  return reconsidered_.extract(reconsidered_.begin()).value();
}

std::optional<domain::time_us> waiting_pops::first_deadline() const {
  if (deadlines_.empty())
    return std::nullopt;
  return deadlines_.begin()->first;
}

} // namespace queen::actors
