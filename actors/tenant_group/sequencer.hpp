// The tenant group's work during one leadership: executes commands in arrival
// order, by dispatching each to the component that handles it. Owns all planned
// state, which is discarded with it. Use only inside the tenant group's
// activation.

#pragma once

#include "actors/query/query_registry.hpp"
#include "actors/tenant_group/cleanup_gate.hpp"
#include "actors/tenant_group/encryption_admin.hpp"
#include "actors/tenant_group/flow_admin.hpp"
#include "actors/tenant_group/job_admin.hpp"
#include "actors/tenant_group/loaded_actors.hpp"
#include "actors/tenant_group/step_runner.hpp"
#include "actors/tenant_group/subscription_admin.hpp"
#include "actors/tenant_group/subscription_gc.hpp"

namespace queen::actors {

class sequencer {
public:
  sequencer(tenant_group_actor::pointer self, context_ptr context,
            const leading& start, std::shared_ptr<recent_transactions> recent,
            domain::time_us event_retention_us);
  sequencer(const sequencer&) = delete;
  sequencer& operator=(const sequencer&) = delete;

  void submit(request added) { work_.submit(std::move(added)); }
  /// The result of an earlier attempt of the command, if it committed.
  std::optional<domain::reply>
  find_stored_reply(const domain::command& command) const;
  /// The pop's client no longer waits: see cancel_pop.
  void cancel(const domain::pop& pop, domain::reply_to done);
  /// Stops the query that serves this command object, if there is one.
  void cancel_query(const domain::command& command) {
    queries_.cancel(command);
  }
  /// Unloads idle state, and schedules the next sweep.
  void sweep();
  void stop() { registry_.stop(); }

  // -- messages of this leadership --------------------------------------------

  void handle(const resume&);
  void handle(const applied& notification);
  void handle(const queue_creator_finished& message);
  void handle(const keyed_request_finished& message) {
    keys_.unlock(message.key);
  }
  void handle(store_fences& message) {
    log_.append(std::move(message.fences), std::move(message.client),
                std::move(message.reply));
  }
  void handle(part_finished& part) { subscriptions_.on_part_finished(part); }
  void handle(series_decided& series) { steps_.on_decided(series); }
  void handle(propose_cleanup& cleanup) { cleanups_.start(std::move(cleanup)); }
  void handle(propose_subscription& proposal) {
    subscriptions_.store(std::move(proposal));
  }
  void handle(const offer_passivation& offer) { registry_.on_offer(offer); }
  void handle(route_claim& claim) { pops_.route(claim); }
  void handle(route_to_queue& routed) { pops_.route(std::move(routed)); }
  void handle(const list_labelled& query) { pops_.list(query); }
  void handle(const pop_timed_out& timeout) { cancel(*timeout.pop, {}); }

  // -- inspection -------------------------------------------------------------

  uint64_t epoch() const { return context_->epoch; }
  bool is_coordinator(const caf::actor_addr& actor) const {
    return launcher_.coordinators().contains(actor);
  }
  loaded_actors live_actors() {
    return {context_->group, registry_.tables(), launcher_.coordinators(),
            queues_, *context_->store};
  }
  /// The commands that wait behind a long one.
  size_t waiting_commands() const { return work_.waiting(); }

private:
  void dispatch(request received);
  /// Runs the attempts of a call one at a time, and rejects abandoned ones.
  void dispatch_call(request received);
  /// Locks or pins what the request needs until its reply. Returns the key that
  /// it has to wait for instead, if any.
  std::optional<lock_key> reserve(request& received);
  void lock_until_reply(const lock_key& key, request& received);
  void wait_for(const lock_key& key, request received);
  void schedule_resume();
  void spawn_query(request received);

  /// sequencer.cpp must specialize this for every command that is not
  /// read-only. `command` is the alternative of `received.command`.
  template <class Command>
  void execute(const Command& command, request received) = delete;

  tenant_group_actor::pointer self_;
  context_ptr context_;
  bool resume_scheduled_ = false;
  std::shared_ptr<lease_index> leases_ = std::make_shared<lease_index>();
  query_registry queries_;
  row_locks keys_;
  work_queue work_;
  queue_table queues_;
  leader_log log_;
  encryption_admin encryption_{context_, log_};
  actor_registry registry_;
  queue_admin queue_admin_;
  subscription_gc gc_;
  transaction_launcher launcher_;
  transaction_planner planner_;
  subscription_admin subscriptions_;
  flow_admin flows_;
  pop_router pops_;
  named_pops named_pops_{
    self_, {context_, planner_, launcher_, keys_, work_}, pops_, log_};
  step_runner steps_;
  job_admin jobs_{{self_, context_, log_, work_, keys_}};
  cleanup_gate cleanups_{
    {self_, context_, registry_, queue_admin_, log_, pops_, keys_}};
};

} // namespace queen::actors
