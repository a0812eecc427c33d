#include "actors/janitor/janitor_actor.hpp"

#include "actors/janitor/expiry_marks.hpp"
#include "actors/janitor/janitor_state.hpp"
#include "actors/janitor/rewrite_planner.hpp"
#include "actors/janitor/tally_planner.hpp"
#include "actors/protocol/payload_encryption.hpp"
#include "actors/protocol/state_encryption.hpp"
#include "actors/runtime/inspection.hpp"
#include "config/ensure.hpp"

#include <caf/send.hpp>

#include <algorithm>
#include <chrono>

namespace queen::actors {

namespace {

constexpr domain::time_us rewrite_retry_us = 300 * domain::second_us;

class janitor_impl {
public:
  janitor_impl(janitor_actor::pointer self, context_ptr context,
               cleanup_proposer tenant_group)
    : self_(self), context_(std::move(context)),
      tenant_group_(std::move(tenant_group)),
      state_(*context_->store, context_->limits.retention_interval_us,
             context_->now(), context_->limits.slices.trimmed_partitions,
             context_->limits.slices.expired_rows),
      tallies_(*context_->store, context_->limits.tally_partitions_min) {}

  void step();
  void on_applied(const applied& batch);
  void on_finished(const cleanup_finished& result);
  void wake() {
    armed_ = false;
    step();
  }
  void time_moved() {
    catching_up_ = true;
    step();
  }

  const group_context& context() const { return *context_; }
  actor_status inspect(bool detailed) const {
    actor_status out;
    out.active = !armed_;
    if (detailed)
      out.state.number("queuesWithRetention", state_.queues())
        .time("looksAgainAt", state_.next_step());
    return out;
  }

private:
  void schedule();
  void add_expiry_marks(std::vector<domain::effect>& effects,
                        domain::time_us now) const;
  void add_rewrites(std::vector<domain::effect>& effects, domain::time_us now);
  void submit(domain::log_entry planned);

  janitor_actor::pointer self_;
  context_ptr context_;
  cleanup_proposer tenant_group_;
  janitor_state state_;
  tally_planner tallies_;
  rewrite_planner rewrites_{*context_->store,
                            context_->limits.slices.expired_rows};
  domain::time_us next_rewrite_retry_ = 0;
  bool is_first_step_ = true;
  bool armed_ = false;
  bool in_flight_ = false;   // its entry
  bool catching_up_ = false; // until nothing is due
};

void janitor_impl::schedule() {
  if (std::exchange(armed_, true))
    return;
  auto delay =
    std::max<domain::time_us>(state_.next_step() - context_->now(), 0);
  self_->delayed_send(self_, std::chrono::microseconds(delay),
                      queen::actors::wake{});
}

void janitor_impl::step() {
  if (in_flight_)
    return;
  auto now = context_->now();
  if (auto rotation = key_rotation(*context_))
    return submit(std::move(*rotation));
  state_.set_retention_held(context_->limits.holds_retention);
  state_.set_disk_full(context_->status->storage_full.load());
  auto effects = state_.step(now);
  add_expiry_marks(effects, now);
  if (const auto slice = tallies_.step())
    effects.insert(effects.begin(), *slice);
  if (tallies_.has_work())
    state_.step_soon(now);
  add_rewrites(effects, now);
  is_first_step_ = false;
  if (effects.empty()) {
    catching_up_ = false;
    return schedule();
  }
  domain::log_entry entry;
  entry.effects = std::move(effects);
  submit(std::move(entry));
}

void janitor_impl::add_expiry_marks(std::vector<domain::effect>& effects,
                                    domain::time_us now) const {
  std::map<domain::queue_id, std::vector<domain::trim_partition>> by_queue;
  for (const auto& effect : effects)
    if (const auto* trim = std::get_if<domain::trim_partition>(&effect))
      by_queue[trim->queue].push_back(*trim);
  for (const auto& [queue, trims] : by_queue)
    for (auto& mark :
         mark_expiries(*context_->store, state_.record_of(queue), trims, now))
      effects.emplace_back(std::move(mark));
}

void janitor_impl::add_rewrites(std::vector<domain::effect>& effects,
                                domain::time_us now) {
  if (!context_->status->encryption.key_in(context_->epoch))
    return;
  if (rewrites_.finds_expired_outcomes(now))
    effects.emplace_back(domain::expire_outcomes{});
  // Right after a boot, the disk has not been measured yet.
  if (is_first_step_ || context_->status->storage_full.load())
    return;
  auto slice = rewrites_.next_slice();
  // A new planner repeats a pass that found unreadable values, which may have
  // been deleted or replaced since.
  if (!slice && now >= next_rewrite_retry_) {
    next_rewrite_retry_ = now + rewrite_retry_us;
    slice =
      rewrite_planner{*context_->store, context_->limits.slices.expired_rows}
        .next_slice();
  }
  if (slice) {
    next_rewrite_retry_ = now + rewrite_retry_us;
    effects.emplace_back(std::move(*slice));
    state_.step_soon(now);
  }
}

void janitor_impl::submit(domain::log_entry planned) {
  ENSURE(!in_flight_ && !planned.effects.empty());
  in_flight_ = true;
  planned.stamp = context_->now();
  encrypt_entry(planned, *context_);
  propose_cleanup cleanup{
    context_->epoch, std::make_shared<domain::log_entry>(std::move(planned))};
  for (const auto& effect : cleanup.entry->effects)
    if (const auto* trim = std::get_if<domain::trim_partition>(&effect))
      cleanup.options.try_emplace(trim->queue,
                                  state_.record_of(trim->queue).options);
    else if (const auto* expired =
               std::get_if<domain::erase_dead_letters>(&effect)) {
      const auto queue = expired->dead_letters.front().queue;
      cleanup.options.try_emplace(queue, state_.record_of(queue).options);
    }
  self_->send(tenant_group_, std::move(cleanup));
}

void janitor_impl::on_applied(const applied& batch) {
  for (auto& item : batch.items) {
    state_.applied(*item.entry, context_->now());
    tallies_.applied(*item.entry);
  }
}

void janitor_impl::on_finished(const cleanup_finished& result) {
  ENSURE(in_flight_);
  in_flight_ = false;
  for (const auto queue : result.unfinished_queues)
    state_.scan_again(queue);
  catching_up_ ? step() : schedule();
}

} // namespace

janitor_actor::behavior_type janitor(janitor_actor::pointer self,
                                     context_ptr context,
                                     cleanup_proposer tenant_group) {
  auto impl = std::make_shared<janitor_impl>(self, std::move(context),
                                             std::move(tenant_group));
  self->send(self, wake{});
  enable_inspection(self, impl.get());
  if (auto clock = impl->context().env->manual())
    clock->on_advance(
      [actor = janitor_actor{self}] { caf::anon_send(actor, time_moved{}); });
  return {
    [impl](const applied& batch) { impl->on_applied(batch); },
    [impl](const cleanup_finished& result) { impl->on_finished(result); },
    [impl](const wake&) { impl->wake(); },
    [impl](const time_moved&) { impl->time_moved(); },
  };
}

} // namespace queen::actors
