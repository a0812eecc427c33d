#include "net/gateway/scope_guard.hpp"

#include "actors/node/node.hpp"
#include "config/ensure.hpp"
#include "persistence/store/memory_only_reads.hpp"

#include <algorithm>

namespace queen::net {

bool scope_guard::may_lag(uint32_t group) const {
  const auto& status = node_.status(group);
  return status.has_peers.load() || !status.leads.load();
}

std::optional<scope_guard::decision>
scope_guard::try_decide(const request& subject) const {
  if (!is_quick_to_check(subject.scope, *subject.command))
    return std::nullopt;
  try {
    const persistence::memory_only_reads never_blocks;
    auto outcome =
      check_command_scope(subject.scope, subject.command,
                          *node_.rows(subject.group), subject.level);
    if (!outcome)
      return decision{outcome.reason()};
    if (outcome->has_unknown_ids && may_lag(subject.group))
      return std::nullopt;
    return decision{std::move(outcome->command)};
  } catch (const persistence::read_needs_disk&) {
    return std::nullopt;
  } catch (const persistence::read_failure& failure) {
    return decision{failure.reason()};
  }
}

void scope_guard::decide_later(request subject, time_point deadline,
                               std::function<void(decision)> on_decision) {
  const auto id = ++last_id_;
  checks_.emplace(id, pending_check{std::move(subject), deadline,
                                    std::move(on_decision),
                                    std::make_shared<std::atomic<bool>>()});
  read(id);
}

void scope_guard::read(uint64_t id) {
  const auto& check = checks_.at(id);
  auto report = [this, id,
                 port = port_](const result<scoped_command>& outcome) {
    port->post([this, id, outcome] { on_read(id, outcome); });
  };
  executor_.submit({[report, subject = check.subject,
                     store = node_.rows(check.subject.group)] {
                      report(check_command_scope(subject.scope, subject.command,
                                                 *store, subject.level));
                    },
                    check.cancelled, report});
}

void scope_guard::on_read(uint64_t id, const result<scoped_command>& outcome) {
  const auto found = checks_.find(id);
  if (found == checks_.end())
    return;
  auto& check = found->second;
  if (!outcome)
    return finish(id, outcome.reason());
  if (!outcome->has_unknown_ids || check.asked_leader ||
      !may_lag(check.subject.group))
    return finish(id, outcome->command);
  check.asked_leader = true;
  submit_(
    std::make_shared<const domain::command>(domain::change_members{}),
    [this, id](const domain::reply& reply) { on_leader_reply(id, reply); });
}

// Every committed entry is in the log of some member, so the highest match
// index is at least the leader's commit index.
void scope_guard::on_leader_reply(uint64_t id, const domain::reply& reply) {
  const auto found = checks_.find(id);
  if (found == checks_.end())
    return;
  ENSURE(found->second.asked_leader && !found->second.awaited_index);
  const auto* members = std::get_if<domain::members_reply>(&reply);
  if (!members)
    return finish(id, error{errc::retry,
                            "this node could not reach the leader to resolve "
                            "the request's ids for the scope check"});
  uint64_t index = 0;
  for (const auto& group : members->groups)
    if (group.group == found->second.subject.group)
      for (const auto& member : group.members)
        index = std::max(index, member.match);
  found->second.awaited_index = index;
  resume_if_caught_up(id);
}

void scope_guard::resume_if_caught_up(uint64_t id) {
  auto& check = checks_.at(id);
  if (!check.awaited_index ||
      node_.status(check.subject.group).applied.load() < *check.awaited_index)
    return;
  check.awaited_index.reset();
  read(id);
}

void scope_guard::tick(time_point now) {
  std::vector<uint64_t> expired;
  for (const auto& [id, check] : checks_)
    if (now < check.deadline)
      resume_if_caught_up(id);
    else
      expired.push_back(id);
  for (const auto id : expired)
    finish(id, error{errc::timeout, "this node could not resolve the request's "
                                    "ids for the scope check in time"});
}

void scope_guard::finish(uint64_t id, decision outcome) {
  auto entry = checks_.extract(id);
  if (!entry)
    return;
  entry.mapped().cancelled->store(true);
  entry.mapped().on_decision(std::move(outcome));
}

void scope_guard::clear() {
  for (auto& [id, check] : checks_)
    check.cancelled->store(true);
  checks_.clear();
}

} // namespace queen::net
