#include "actors/lease/lease_actor.hpp"

#include "actors/lease/batch_source.hpp"
#include "actors/lease/lease_votes.hpp"
#include "actors/protocol/own_entries.hpp"
#include "actors/protocol/pooled_participant.hpp"

#include <list>

namespace queen::actors {

namespace {

class lease_impl {
public:
  lease_impl(lease_actor::pointer self, const group_context& context,
             const dispatch_table_ptr& table, lease_identity&& identity,
             residency& loaded)
    : self_(self), table_(table), residency_(loaded),
      lease_(context, std::move(identity)) {}

  void handle(prepare& request);
  void handle(const decided& decision);
  void handle(const applied& notification);
  void handle(claim& request);
  void handle(const batch_read& batch);
  void handle(const evict&) { residency_.request_eviction(); }
  bool idle() const { return is_free() && folded_.empty(); }
  void on_idle();
  actor_status inspect(bool detailed) const;

private:
  struct pending_read {
    claim request;
    domain::offset_t start = 0;
  };

  bool is_reserved() const { return reserved_for_ || pending_read_; }
  bool is_free() const { return !is_reserved() && waiting_.empty(); }
  void begin_use(const domain::queue_options& options);
  void vote_on_prepare(const prepare& request);
  void release(sequence_number sequence);
  void process_waiting();
  void propose_own_entry(std::vector<domain::effect> effects);
  void decline(const claim& request, claim_outcome outcome);
  void reply_to_probe();
  void finish_claim(const claim& request, const batch_read& batch,
                    domain::offset_t start);

  lease_actor::pointer self_;
  const dispatch_table_ptr& table_;
  residency& residency_;
  partition_lease lease_;
  // The transaction that it voted yes on, until that is applied or aborted.
  std::optional<sequence_number> reserved_for_;
  // The steps whose cursors are in `lease_` but have not applied yet, in log
  // order.
  boost::container::small_vector<sequence_number, 1> folded_;
  // Claims are large and short-lived, so an idle lease keeps no space for them.
  std::unique_ptr<pending_read> pending_read_; // waits for its batch
  std::unique_ptr<claim> skipping_claim_;      // waits for its skip entry
  std::list<prepare> waiting_;
  row_pins claim_pins_;     // until it is idle
  claimant_actor prober_;   // waits until no write is in flight
  claimant_actor declined_; // waits until `waiting_` has drained
  sequence_number last_own_sequence_ = own_sequence_base;
  bool was_used_ = false;
};

void lease_impl::begin_use(const domain::queue_options& options) {
  residency_.used();
  was_used_ = true;
  lease_.is_job = options.unordered;
}

// -- transactions -------------------------------------------------------------

void lease_impl::handle(prepare& request) {
  // A seek may load a lease for each of a million partitions, so those are
  // unloaded at once.
  if (!was_used_ && std::holds_alternative<move_group_ptr>(request.command))
    residency_.request_eviction();
  begin_use(request.options);
  if (!is_free())
    return waiting_.push_back(std::move(request));
  vote_on_prepare(request);
}

void lease_impl::vote_on_prepare(const prepare& request) {
  auto out = vote_of_lease(lease_, request);
  out.on_planned = !folded_.empty();
  if (request.in_series)
    out.on_commit = commit_notice::entry;
  if (out.reason == domain::abort_reason::none)
    reserved_for_ = request.sequence;
  send_or_call(table_, self_, request.collector, std::move(out));
}

// A step's cursor becomes planned state as soon as its entry is proposed, so
// that the next step or claim can share its disk sync. Their entries follow it
// in the log, and none of them can commit without it.
void lease_impl::handle(const decided& decision) {
  if (decision.committed && reserved_for_ == decision.sequence) {
    lease_.fold(decision.own_effects());
    folded_.push_back(decision.sequence);
  }
  release(decision.sequence);
}

void lease_impl::handle(const applied& notification) {
  for (const auto& item : notification.items) {
    // The planned state is at least as new as a folded step.
    if (!folded_.empty() && folded_.front() == item.sequence) {
      folded_.erase(folded_.begin());
      continue;
    }
    ENSURE(reserved_for_ == item.sequence); // so not for an earlier binding
    if (item.entry)
      lease_.on_applied(*item.entry);
    release(item.sequence);
    if (skipping_claim_ && item.sequence == last_own_sequence_)
      decline(*std::exchange(skipping_claim_, nullptr), claims::claim_again{});
  }
  residency_.used();
}

void lease_impl::release(sequence_number sequence) {
  if (reserved_for_ != sequence)
    return;
  reserved_for_.reset();
  process_waiting();
}

void lease_impl::process_waiting() {
  reply_to_probe();
  while (!waiting_.empty() && !is_reserved()) {
    const auto request = std::move(waiting_.front());
    waiting_.pop_front();
    vote_on_prepare(request);
  }
  if (declined_ && is_free())
    self_->send(std::exchange(declined_, {}),
                claim_reply{freed_ticket, lease_.identity.partition});
}

// For an entry that belongs to no request.
void lease_impl::propose_own_entry(std::vector<domain::effect> effects) {
  reserved_for_ = ++last_own_sequence_;
  self_->send(lease_.context.raft,
              own_entry(lease_.context, std::move(effects),
                        notifying(self_, last_own_sequence_)));
}

// -- claims -------------------------------------------------------------------

void lease_impl::handle(claim& request) {
  claim_pins_ = std::move(request.pins);
  begin_use(request.options);
  if (request.is_probe()) {
    prober_ = std::move(request.claimant);
    return process_waiting();
  }
  if (!is_free()) {
    const bool has_queue = !waiting_.empty();
    if (has_queue)
      declined_ = request.claimant;
    return decline(request, claims::lease_busy{has_queue});
  }
  // First, because an expiry that a stall caused is followed by no backoff.
  if (lease_.state.live_lease(std::max(request.now, lease_.context.now()))
        .nil())
    lease_.account_for_stalls();
  if (auto reason = reason_to_decline(lease_, request))
    return decline(request, std::move(*reason));
  if (auto effects = dead_letter_if_exhausted(lease_, request.options);
      !effects.empty()) {
    propose_own_entry(std::move(effects));
    return decline(request, claims::lease_busy{});
  }
  auto plan = plan_claim_read(lease_, request);
  if (!plan)
    return decline(request, claims::nothing_pending{});
  const auto start = plan->start;
  if (const auto batch =
        read_for_claim(self_, table_, lease_,
                       std::exchange(request.partition, {}), std::move(*plan)))
    return finish_claim(request, *batch, start);
  pending_read_ =
    std::make_unique<pending_read>(pending_read{std::move(request), start});
}

void lease_impl::handle(const batch_read& batch) {
  const auto pending = std::move(pending_read_);
  ENSURE(pending != nullptr);
  finish_claim(pending->request, batch, pending->start);
  process_waiting();
}

void lease_impl::finish_claim(const claim& request, const batch_read& batch,
                              domain::offset_t start) {
  auto reply = decide_claim(lease_, request, batch, start);
  if (reply.is<claims::claim_again>()) {
    skipping_claim_ = std::make_unique<claim>(request);
    return propose_own_entry(std::move(reply.effects));
  }
  if (!reply.effects.empty()) {
    reserved_for_ = request.sequence;
    reply.lease = self_;
  }
  send_or_call(table_, self_, request.claimant, std::move(reply));
}

void lease_impl::decline(const claim& request, claim_outcome outcome) {
  send_or_call(table_, self_, request.claimant,
               request.reply(lease_.identity.partition, std::move(outcome)));
}

// Once the lease has expired here, no later extension can succeed.
void lease_impl::reply_to_probe() {
  if (!prober_ || is_reserved())
    return;
  claim_reply out{probe_ticket, lease_.identity.partition};
  if (lease_.is_leased())
    if (const auto end = lease_.state.busy_until({}, lease_.context.now()))
      out.outcome = claims::not_before{end};
  self_->send(std::exchange(prober_, {}), std::move(out));
}

// -- unloading and inspection -------------------------------------------------

void lease_impl::on_idle() {
  claim_pins_.clear();
  // A job's lease is rarely used again once it has ended.
  if (lease_.is_job && !lease_.is_leased())
    residency_.request_eviction();
  residency_.settle(self_);
}

actor_status lease_impl::inspect(bool detailed) const {
  actor_status out{!idle(), residency_.last_used()};
  if (!detailed)
    return out;
  lease_.show(out.state);
  if (reserved_for_ && *reserved_for_ < own_sequence_base)
    out.state.number("reservedFor", *reserved_for_);
  else
    out.state.null("reservedFor");
  out.state
    .boolean("logsOwnEntry",
             reserved_for_ && *reserved_for_ >= own_sequence_base)
    .boolean("readsBatch", pending_read_ != nullptr)
    .number("waitingCalls", waiting_.size());
  return out;
}

struct pooled_lease
  : pooled_participant<lease_actor, lease_identity, lease_impl> {
  using pooled_participant::pooled_participant;
  using pooled_participant::take;
  void take(claim& request) override { receive(request); }
};

} // namespace

lease_actor::behavior_type lease(lease_actor::pointer self, context_ptr context,
                                 dispatch_table_ptr table) {
  auto impl =
    std::make_shared<pooled_lease>(self, std::move(context), std::move(table));
  enable_inspection(self, impl.get());
  return {
    handler_of<const applied>(impl),
    handler_of<prepare>(impl),
    [impl](bind_lease& message) { impl->take(message); },
    handler_of<const decided>(impl),
    handler_of<claim>(impl),
    handler_of<const batch_read>(impl),
    handler_of<const evict>(impl),
    handler_of<const wake>(impl),
    [self](const passivate&) { self->quit(); },
  };
}

} // namespace queen::actors
