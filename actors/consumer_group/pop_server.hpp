// Carries out what a consumer group's state decides for its pops: sends their
// claims, proposes their grants, and replies when those have applied. Use only
// inside the consumer group's activation.

#pragma once

#include "actors/consumer_group/candidate_loader.hpp"
#include "actors/consumer_group/open_pop.hpp"
#include "actors/consumer_group/pending_skips.hpp"
#include "actors/runtime/inspection_fields.hpp"

namespace queen::actors {

class pop_server {
public:
  struct dependencies {
    consumer_group_actor::pointer self;
    const group_context& context;
    const claim_router& tenant_group;
    const consumer_group_identity& identity;
    subscription_tracker& subscription;
    consumer_group_state& state;
    candidate_loader& candidates;
  };

  explicit pop_server(dependencies parts) : parts_(parts) {}

  // -- events; `run` must follow each -----------------------------------------
  /// Precondition: the subscription is ready.
  void open(serve_pop pop);
  void cancel(const cancel_pop& cancellation);
  /// Returns false if nothing new can be decided yet, so `run` is not needed.
  [[nodiscard]] bool on_claim_reply(claim_reply& reply);
  void on_planned_append(const planned_append& append);
  /// An entry that it proposed has applied.
  void on_applied(sequence_number sequence);
  /// Performs the state's actions until it has none.
  void run();

  void send_empty_reply(const serve_pop& pop) const;
  /// Answers a pop that has not been opened.
  void refuse(const serve_pop& pop, const error& reason) const;
  /// Whether a claim has met a busy lease since the last call.
  bool take_found_busy() { return std::exchange(found_busy_, false); }

  bool idle() const { return pops_.empty() && skips_.idle(); }
  bool has_pops() const { return !pops_.empty(); }
  /// The oldest pop that names this queue, or null.
  const domain::pop* oldest(bool only_long_polls) const;
  /// The pops that have claims.
  std::set<ticket_id> busy() const;
  void show(inspection_fields& out) const;

private:
  using position = std::map<ticket_id, open_pop>::iterator;

  route_claim route_for(ticket_id ticket) const;
  size_t send_round(std::span<const group_action> actions,
                    const sync_hold_ptr& hold);
  void probe(domain::partition_id partition);
  bool record_claim(open_pop& pop, claim_reply& reply);
  void end_round(position found, std::optional<error> failure);
  propose proposal_of(sequence_number sequence,
                      std::vector<granted_claim>& grants);
  void propose_skips();
  void commit(ticket_id ticket);
  domain::pop_reply empty_reply(const domain::pop& request) const;
  void finish_empty(position found);
  void fail(position found, error reason);
  void deliver(ticket_id ticket);
  void release_undelivered(const domain::uuid& lease, domain::reply_to done);
  void close(position found);

  dependencies parts_;
  std::map<ticket_id, open_pop> pops_;
  std::map<domain::uuid, ticket_id> by_request_;
  pending_skips skips_;
  size_t open_claims_ = 0;
  bool found_busy_ = false;
  ticket_id last_ticket_ = 0;
  // From an event until `run`: the hold that its claims inherit, and the pop
  // that may be left without a candidate.
  sync_hold_ptr inherited_hold_;
  std::optional<ticket_id> seeking_;
};

} // namespace queen::actors
