#include "actors/tenant_group/leader_log.hpp"

#include "actors/protocol/own_entries.hpp"

namespace queen::actors {

std::shared_ptr<in_flight> leader_log::await(domain::reply_to client,
                                             domain::reply reply) {
  auto waiting = notifying(self_, next_sequence());
  pending_.emplace(waiting->sequence,
                   pending_reply{std::move(client), std::move(reply)});
  return waiting;
}

void leader_log::append(std::vector<domain::effect> effects,
                        domain::reply_to client, domain::reply reply,
                        format_level level) {
  auto proposal = own_entry(*context_, std::move(effects),
                            await(std::move(client), std::move(reply)), level);
  proposal.entry->principal = events::principal_in(proposal.entry->effects);
  self_->send(context_->raft, std::move(proposal));
}

void leader_log::reply_after_barrier(domain::reply_to client,
                                     domain::reply reply) {
  self_->send(
    context_->raft,
    read_barrier{context_->epoch, await(std::move(client), std::move(reply))});
}

void leader_log::append_entry(std::shared_ptr<domain::log_entry> entry,
                              domain::reply_to client, domain::reply reply) {
  self_->send(context_->raft,
              propose{context_->epoch, std::move(entry),
                      await(std::move(client), std::move(reply))});
}

void leader_log::on_applied(sequence_number sequence) {
  if (auto found = pending_.extract(sequence))
    found.mapped().client(std::move(found.mapped().reply));
}

domain::effect leader_log::record(const domain::uuid& tenant,
                                  events::event event) const {
  event.at = context_->now();
  return events::to_effect(events::to_kv_op(event, context_->env->new_uuid()),
                           tenant, event.at, event_retention_us_);
}

domain::effect leader_log::record(const domain::uuid& tenant,
                                  const domain::kv_op& event) const {
  return events::to_effect(event, tenant, context_->now(), event_retention_us_);
}

} // namespace queen::actors
