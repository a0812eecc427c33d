#include "actors/partition/partition_actor.hpp"

#include "actors/partition/block_loader.hpp"
#include "actors/partition/partition_state.hpp"
#include "actors/protocol/leadership.hpp"
#include "actors/protocol/payload_encryption.hpp"
#include "actors/protocol/pooled_participant.hpp"
#include "actors/protocol/reservations.hpp"
#include "actors/protocol/vote_on.hpp"
#include "actors/runtime/inspection.hpp"

#include <caf/send.hpp>

#include <map>

namespace queen::actors {

namespace {

class partition_impl {
public:
  partition_impl(partition_actor::pointer self, const group_context& context,
                 const dispatch_table_ptr& table, partition_identity&& identity,
                 residency& loaded)
    : self_(self), context_(&context), table_(table), queue_(identity.queue_id),
      stored_(*context_->store, identity.queue_id, identity.id),
      state_({identity.queue_id, identity.id, std::move(identity.queue),
              std::move(identity.name), identity.stored,
              identity.ids_may_change},
             stored_, context_->tails),
      residency_(loaded) {}

  void handle(prepare& request);
  void handle(const decided& decision);
  void handle(const applied& notification);
  void handle(read_batch& request);
  void handle(const load_dedup_window&) { continue_loading_window(); }
  void handle(const evict& request);
  bool idle() const { return reservations_.empty(); }
  void on_idle() { residency_.settle(self_, state_.resists_eviction()); }
  actor_status inspect(bool detailed) const;

private:
  void continue_loading_window();
  void vote_on_prepare(prepare&& request);
  /// Returns the transaction if it was rejected; the caller releases it.
  std::optional<sequence_number> cast_vote(prepare&& request);
  void release(sequence_number sequence);
  /// Whether no other transaction is in flight on this partition.
  bool is_only_transaction(sequence_number sequence) const {
    return reservations_.size() == 1 && reservations_.contains(sequence);
  }

  partition_actor::pointer self_;
  const group_context* context_;
  const dispatch_table_ptr& table_;
  domain::queue_id queue_;
  stored_blocks stored_;
  partition_state state_;
  reservations<uint64_t, prepare> reservations_;
  std::vector<prepare> waiting_for_window_; // in arrival order
  // When the transactions that must wait to vote were sequenced. They see the
  // dedup window as of then, because that time becomes their entry's stamp.
  std::map<sequence_number, domain::time_us> delayed_;
  residency& residency_;
};

void partition_impl::handle(prepare& request) {
  // A job gets no further pushes, and must not displace actors that do.
  if (request.options.unordered)
    residency_.request_eviction();
  const auto sequence = request.sequence;
  const auto now = request.now;
  auto ids =
    partition_state::ids_to_reserve(request.transaction(), request.items);
  if (auto admitted =
        reservations_.enter(sequence, std::move(ids), std::move(request)))
    vote_on_prepare(std::move(*admitted));
  else
    delayed_.emplace(sequence, now);
}

// An hour's window of a busy partition takes seconds to load, so it is loaded
// in slices.
void partition_impl::continue_loading_window() {
  auto window = waiting_for_window_.front().options.dedup_window_seconds;
  const auto now = delayed_.begin()->second;
  if (!state_.load_dedup_window(window, now, context_->limits.dedup_load_rows))
    return self_->send(self_, actors::load_dedup_window{});
  for (auto& request : std::exchange(waiting_for_window_, {}))
    vote_on_prepare(std::move(request));
}

void partition_impl::vote_on_prepare(prepare&& request) {
  if (auto rejected = cast_vote(std::move(request)))
    release(*rejected);
}

std::optional<sequence_number> partition_impl::cast_vote(prepare&& request) {
  if (!waiting_for_window_.empty() ||
      !state_.knows_ids_for(request.transaction(), request.items,
                            request.options)) {
    delayed_.emplace(request.sequence, request.now);
    waiting_for_window_.push_back(std::move(request));
    if (waiting_for_window_.size() == 1)
      continue_loading_window();
    return std::nullopt;
  }
  delayed_.erase(request.sequence);
  state_.advance_dedup_window(
    delayed_.empty() ? request.now
                     : std::min(request.now, delayed_.begin()->second));
  auto prepared = state_.prepare_pushes(request.transaction(), request.items,
                                        request.options, request.now);
  if (request.queue_full && !prepared.effects.empty()) {
    const auto item = request.items.front();
    prepared = {};
    prepared.reason = domain::abort_reason::queue_full;
    prepared.failed_item = item;
    prepared.error =
      domain::queue_full_message(request.transaction().pushes[item].queue);
  }
  if (request.options.encryption_enabled && !prepared.effects.empty())
    if (auto encrypted = encrypt_payloads(prepared.effects, *context_);
        !encrypted) {
      prepared = {};
      prepared.reason = domain::abort_reason::internal;
      prepared.error = encrypted.reason().detail;
    }
  auto out = vote_on(request, prepared);
  out.pushes = std::move(prepared.pushes);
  bool aborted = out.reason != domain::abort_reason::none;
  const bool awaited =
    !aborted && is_only_transaction(request.sequence) &&
    (request.pop_follows || !context_->consumers->waiting(queue_).empty());
  if (awaited) {
    out.on_commit = commit_notice::sync_hold;
    // After the vote, the stored row may already include the append to be
    // planned.
    state_.next();
  }
  send_or_call(table_, self_, request.collector, std::move(out));
  return aborted ? std::optional{request.sequence} : std::nullopt;
}

void partition_impl::release(sequence_number sequence) {
  reservations_.leave(
    sequence, [this](prepare next) { return cast_vote(std::move(next)); });
}

void partition_impl::handle(const decided& decision) {
  if (!decision.committed)
    return release(decision.sequence);
  // With several transactions in flight, only the log determines their offsets.
  if (!is_only_transaction(decision.sequence))
    return;
  if (auto next = state_.plan(decision.own_effects(), decision.entry->stamp))
    for (auto& consumer : context_->consumers->waiting(queue_))
      self_->send(consumer, planned_append{queue_, state_.id(), next->end(),
                                           next->created_at(), decision.hold,
                                           state_.unstored_name()});
}

void partition_impl::handle(const applied& notification) {
  for (auto& item : notification.items) {
    // So it is not for an earlier binding.
    ENSURE(item.sequence == foreign_sequence ||
           reservations_.contains(item.sequence));
    if (item.entry)
      state_.applied(*item.entry);
    release(item.sequence);
  }
  residency_.used();
}

void partition_impl::handle(read_batch& request) {
  residency_.used();
  auto& loaders = context_->loaders;
  auto backlog = request.from_loader || !loaders
                   ? std::nullopt
                   : state_.backlog_range(request);
  if (backlog && loaders->latency->is_slow()) {
    auto returning = request;
    returning.receiver_pin = residency_.pin();
    return self_->send(loaders->of(state_.id()),
                       load_blocks{context_->store, queue_, state_.id(),
                                   *backlog, std::move(returning), self_});
  }
  const auto started_us = backlog ? context_->env->steady_us() : 0;
  request.result = state_.read(request);
  if (backlog)
    loaders->latency->add(context_->env->steady_us() - started_us);
}

void partition_impl::handle(const evict& request) {
  if (!request.forced && state_.resists_eviction())
    return;
  residency_.request_eviction();
}

actor_status partition_impl::inspect(bool detailed) const {
  actor_status out{!idle(), residency_.last_used()};
  if (!detailed)
    return out;
  state_.show(out.state);
  out.state.number("calls", reservations_.size())
    .list("reservedFor", inspect_reservations(reservations_));
  return out;
}

struct pooled_partition
  : pooled_participant<partition_actor, partition_identity, partition_impl> {
  using pooled_participant::pooled_participant;
  using pooled_participant::take;
  void take(read_batch& request) override { receive(request); }
};

} // namespace

partition_actor::behavior_type partition(partition_actor::pointer self,
                                         context_ptr context,
                                         dispatch_table_ptr table) {
  auto impl = std::make_shared<pooled_partition>(self, std::move(context),
                                                 std::move(table));
  enable_inspection(self, impl.get());
  return {
    handler_of<const applied>(impl),
    handler_of<prepare>(impl),
    [impl](bind_partition& message) { impl->take(message); },
    handler_of<const decided>(impl),
    [impl, self](read_batch& request) {
      impl->receive(request);
      if (request.result)
        self->send(request.receiver, std::move(*request.result));
    },
    handler_of<const load_dedup_window>(impl),
    handler_of<const evict>(impl),
    handler_of<const wake>(impl),
    [self](const passivate&) { self->quit(); },
  };
}

} // namespace queen::actors
