#include "actors/consumer_group/pop_server.hpp"

#include "actors/consumer_group/lease_release.hpp"
#include "actors/domain/where.hpp"
#include "actors/protocol/attempt_fences.hpp"
#include "actors/protocol/lease_record.hpp"
#include "actors/protocol/older_sdks.hpp"
#include "actors/protocol/own_entries.hpp"
#include "actors/protocol/state_encryption.hpp"
#include "config/ensure.hpp"

namespace queen::actors {

namespace {

// All consumers of a group share one filter and one setting of conflation.
result<void> check_settings(const domain::pop& pop,
                            const std::optional<domain::group_record>& group) {
  const auto stored = group ? group->where : std::string{};
  if (pop.requires_no_filter && !stored.empty())
    return error{
      errc::where_mismatch,
      "the group " + pop.group + " reads this queue with the where: " + stored +
        ". State that filter, or use a new group to receive all messages"};
  if (!pop.where.empty() && !(group && domain::same_filter(stored, pop.where)))
    return error{
      errc::where_mismatch,
      "the group " + pop.group + " reads this queue " +
        (stored.empty() ? "without a where" : "with the where: " + stored)};
  if (pop.states_conflation && group && group->conflation != pop.conflation)
    return error{errc::conflation_mismatch,
                 "the group " + pop.group + " reads this queue " +
                   (group->conflation ? "with" : "without") +
                   " conflation, which cannot be changed: use a new group"};
  return {};
}

} // namespace

// -- arrival and cancellation -------------------------------------------------

void pop_server::open(serve_pop pop) {
  if (auto same = check_settings(*pop.command, parts_.subscription.current());
      !same)
    return refuse(pop, same.reason());
  auto limits = limits_of(pop, parts_.context.limits.reply_bytes_max);
  if (limits.name)
    limits.only = parts_.candidates.load_by_name(*limits.name);
  parts_.candidates.add_released(pop);
  const auto ticket = ++last_ticket_;
  by_request_[pop.command->request_id] = ticket;
  pops_.emplace(ticket, std::move(pop));
  parts_.state.open(ticket, std::move(limits));
  seeking_ = ticket;
}

void pop_server::cancel(const cancel_pop& cancellation) {
  const auto known = by_request_.find(cancellation.request_id);
  if (known == by_request_.end()) {
    if (cancellation.done)
      release_undelivered(cancellation.request_id, cancellation.done);
    return;
  }
  const auto found = pops_.find(known->second);
  found->second.cancel(cancellation);
  if (parts_.state.cancel(found->first))
    finish_empty(found);
}

void pop_server::close(position found) {
  parts_.state.close(found->first);
  by_request_.erase(found->second.command().request_id);
  pops_.erase(found);
}

// -- claims -------------------------------------------------------------------

void pop_server::run() {
  auto& state = parts_.state;
  const auto hold = std::exchange(inherited_hold_, nullptr);
  state.set_unordered(parts_.identity.options.unordered);
  for (auto actions = state.next(parts_.context.now()); !actions.empty();
       actions = state.next(parts_.context.now()))
    for (size_t i = 0; i < actions.size(); ++i) {
      const auto& action = actions[i];
      if (std::holds_alternative<start_claim>(action))
        i += send_round(std::span{actions}.subspan(i), hold) - 1;
      else if (const auto* done = std::get_if<commit_claims>(&action))
        commit(done->ticket);
      else if (const auto* empty = std::get_if<reply_empty>(&action))
        finish_empty(pops_.find(empty->ticket));
      else if (const auto* due = std::get_if<probe_lease>(&action))
        probe(due->partition);
      else
        parts_.self->send(
          parts_.self,
          continue_scan{std::holds_alternative<scan_for_flow>(action)});
    }
  // A claim's reply leads here again, perhaps with another skip.
  if (open_claims_ == 0 || skips_.is_full())
    propose_skips();
  // The steps that precede a pop must not wait for it to find messages.
  if (const auto ticket = std::exchange(seeking_, std::nullopt);
      ticket && state.pops().is_parked(*ticket))
    pops_.at(*ticket).release_hold();
}

// The lease's entry follows the append through the log in the same disk sync,
// so a waiting pop gets the message as soon as it is committed.
void pop_server::on_planned_append(const planned_append& append) {
  parts_.state.partitions().appended(append.partition, append.end, append.at);
  inherited_hold_ = append.hold;
}

route_claim pop_server::route_for(ticket_id ticket) const {
  route_claim route;
  route.epoch = parts_.context.epoch;
  route.queue = parts_.identity.queue_id;
  route.group = parts_.identity.group;
  route.subscribes = parts_.subscription.is_unstored();
  route.request.ticket = ticket;
  route.request.claimant = parts_.self;
  return route;
}

void pop_server::probe(domain::partition_id partition) {
  auto route = route_for(probe_ticket);
  route.targets.push_back({partition});
  parts_.self->send(parts_.tenant_group, std::move(route));
}

/// Sends the leading claims that belong to one pop, and returns their number.
size_t pop_server::send_round(std::span<const group_action> actions,
                              const sync_hold_ptr& hold) {
  const auto ticket = std::get<start_claim>(actions.front()).ticket;
  auto route = route_for(ticket);
  pops_.at(ticket).begin_round(actions, route);
  route.request.subscription = parts_.subscription.current();
  route.request.hold = hold;
  const auto count = route.targets.size();
  open_claims_ += count;
  parts_.self->send(parts_.tenant_group, std::move(route));
  return count;
}

/// Returns false if the partition may be claimable again.
bool pop_server::record_claim(open_pop& pop, claim_reply& reply) {
  --open_claims_;
  found_busy_ |= awaits_commit(reply.outcome);
  const bool granted = reply.is<claims::granted>();
  const bool fits = parts_.state.claimed(reply.ticket, reply.partition,
                                         reply.outcome, parts_.context.now());
  if (!fits)
    parts_.self->send(reply.lease, decided{reply.sequence, false});
  else if (granted)
    pop.grants().emplace_back(std::move(reply));
  else if (reply.is<claims::skipped>())
    skips_.add(std::move(reply));
  return fits && granted;
}

bool pop_server::on_claim_reply(claim_reply& reply) {
  if (reply.ticket == freed_ticket) {
    parts_.state.partitions().lease_freed(reply.partition,
                                          parts_.context.now());
    return true;
  }
  if (reply.ticket == probe_ticket) {
    const auto* live = std::get_if<claims::not_before>(&reply.outcome);
    if (auto* flow = parts_.state.flow())
      flow->on_probed(reply.partition, live ? live->at : 0);
    return true;
  }
  const auto found = pops_.find(reply.ticket);
  ENSURE(found != pops_.end()); // a pop stays open until its claims have ended
  auto& pop = found->second;
  auto hold = std::move(reply.hold);
  std::optional<error> failure;
  if (const auto* failed = std::get_if<claims::read_failed>(&reply.outcome))
    failure = failed->reason;
  bool all_kept = true;
  if (!pop.add_reply(
        reply, [&](claim_reply& next) { all_kept &= record_claim(pop, next); }))
    return !all_kept;
  inherited_hold_ = std::move(hold);
  end_round(found, std::move(failure));
  return true;
}

void pop_server::end_round(position found, std::optional<error> failure) {
  auto& pop = found->second;
  // The level may have risen while the pop waited.
  const auto served = check_sdk(pop.command(), parts_.context.level());
  if (pop.is_cancelled() || !served) {
    // Nothing was logged, so the partitions are as claimable as before.
    std::vector<domain::partition_id> freed;
    for (const auto& granted : pop.grants())
      freed.push_back(granted.partition());
    if (pop.is_cancelled())
      finish_empty(found);
    else
      fail(found, served.reason());
    for (const auto partition : freed)
      parts_.state.partitions().rolled_back(partition, parts_.context.now());
    return;
  }
  // If the pop already has messages they are delivered, and the next pop
  // reports the failure.
  if (failure && pop.grants().empty())
    return fail(found, std::move(*failure));
  seeking_ = found->first;
  // The queue may have been recreated during the claim.
  if (const auto& name = pop.command().partition;
      name && parts_.state.pops().awaits(*name))
    parts_.candidates.resolve(*name);
}

// -- entries ------------------------------------------------------------------

propose pop_server::proposal_of(sequence_number sequence,
                                std::vector<granted_claim>& grants) {
  auto waiting = notifying(parts_.self, sequence);
  auto proposal = own_entry(parts_.context, {}, waiting);
  auto& entry = *proposal.entry;
  entry.stamp = parts_.state.decided_at(); // when a rate limit counted them
  entry.effects.reserve(grants.size() + 1);
  waiting->participants.reserve(grants.size());
  for (auto& granted : grants)
    waiting->participants.push_back(granted.propose_in(entry));
  if (auto adopted = parts_.subscription.take_unstored())
    entry.effects.emplace_back(std::move(*adopted));
  return proposal;
}

void pop_server::propose_skips() {
  if (!skips_.has_collected())
    return;
  auto skips = skips_.take(++last_ticket_);
  parts_.self->send(parts_.context.raft, proposal_of(last_ticket_, skips));
}

void pop_server::commit(ticket_id ticket) {
  propose_skips();
  auto& pop = pops_.at(ticket);
  auto proposal = proposal_of(ticket, pop.grants());
  if (const auto& command = pop.command(); !command.name.nil()) {
    auto& effects = proposal.entry->effects;
    effects.push_back(lease_record(command.name, command.request_id));
    for (auto& fence :
         missing_fences(parts_.context, command.name, command.attempt))
      effects.push_back(std::move(fence));
  }
  encrypt_entry(*proposal.entry, parts_.context);
  proposal.entry->principal = pop.command().principal;
  parts_.self->send(parts_.context.raft, std::move(proposal));
  pop.release_hold();
}

void pop_server::on_applied(sequence_number sequence) {
  const auto skipping = skips_.on_applied(sequence);
  if (skipping.empty())
    return deliver(sequence);
  for (const auto ticket : skipping)
    parts_.state.skip_applied(ticket);
}

// -- replies ------------------------------------------------------------------

domain::pop_reply pop_server::empty_reply(const domain::pop& request) const {
  domain::pop_reply out;
  out.group = parts_.identity.group;
  const auto& current = parts_.subscription.current();
  if (!current)
    return out;
  if (current->conflation || request.conflation)
    out.conflates = current->conflation;
  out.filters = !current->where.empty();
  return out;
}

void pop_server::send_empty_reply(const serve_pop& pop) const {
  if (pop.label_group)
    parts_.self->send(pop.label_group,
                      pop_finished{pop.command->request_id, false});
  else
    pop.client(empty_reply(*pop.command));
}

void pop_server::refuse(const serve_pop& pop, const error& reason) const {
  pop.client(reason);
  if (pop.label_group)
    parts_.self->send(pop.label_group,
                      pop_finished{pop.command->request_id, true});
}

void pop_server::finish_empty(position found) {
  ENSURE(found != pops_.end());
  send_empty_reply(found->second.request());
  found->second.done()(domain::pop_reply{});
  close(found);
}

void pop_server::fail(position found, error reason) {
  const auto& pop = found->second;
  if (const auto& listener = pop.request().label_group)
    parts_.self->send(listener, pop_finished{pop.command().request_id, true});
  pop.request().client(std::move(reason));
  close(found);
}

void pop_server::deliver(ticket_id ticket) {
  const auto found = pops_.find(ticket);
  ENSURE(found != pops_.end());
  auto& pop = found->second;
  const auto& id = pop.command().request_id;
  if (const auto& listener = pop.request().label_group)
    parts_.self->send(listener, pop_finished{id, true});
  if (auto done = pop.done()) {
    release_undelivered(id, std::move(done));
  } else {
    auto reply = empty_reply(pop.command());
    pop.take_batches(reply);
    pop.request().client(std::move(reply));
  }
  close(found);
}

// The lease is committed, but the batch was never delivered.
void pop_server::release_undelivered(const domain::uuid& lease,
                                     domain::reply_to done) {
  submit out;
  out.epoch = parts_.context.epoch;
  out.requests.push_back(
    {make_lease_release(parts_.identity.tenant, lease), std::move(done)});
  parts_.self->send(parts_.tenant_group, std::move(out));
}

// -- queries ------------------------------------------------------------------

const domain::pop* pop_server::oldest(bool only_long_polls) const {
  for (const auto& [ticket, pop] : pops_)
    if (!pop.request().label_group && (pop.command().wait || !only_long_polls))
      return &pop.command();
  return nullptr;
}

std::set<ticket_id> pop_server::busy() const {
  std::set<ticket_id> tickets;
  for (const auto& [ticket, pop] : pops_)
    if (!parts_.state.pops().is_parked(ticket))
      tickets.insert(ticket);
  return tickets;
}

void pop_server::show(inspection_fields& out) const {
  std::vector<inspection_fields> waiting;
  for (const auto& [ticket, pop] : pops_) {
    if (waiting.size() == inspection_fields::list_max)
      break;
    waiting.push_back(inspection_fields{}
                        .id("requestId", pop.command().request_id)
                        .time("until", pop.request().deadline)
                        .number("claims", pop.grant_count()));
  }
  out.number("pops", pops_.size()).list("waiting", std::move(waiting));
}

} // namespace queen::actors
