#include "actors/tenant_group/sequencer.hpp"

#include "actors/consumer_group/lease_release.hpp"
#include "actors/dead_letter/bulk_replay_actor.hpp"
#include "actors/dead_letter/dead_letter_actor.hpp"
#include "actors/dead_letter/replay_transaction.hpp"
#include "actors/domain/operations.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/partition/block_reader.hpp"
#include "actors/protocol/attempt_fences.hpp"
#include "actors/query/jobs.hpp"
#include "actors/query/queries.hpp"
#include "actors/query/query_actor.hpp"
#include "actors/tenant_group/fenced_reply.hpp"
#include "actors/tenant_group/job_locks.hpp"
#include "actors/tenant_group/lock_keys.hpp"
#include "actors/tenant_group/reply_hooks.hpp"

#include <limits>

namespace queen::actors {

namespace {

queue_table load_queue_table(const group_context& context,
                             const leading& start) {
  queue_table queues{context.level(), context.limits.retry_delay_ms};
  auto prefix = domain::key::all_queues();
  auto rows = context.store->scan(prefix, domain::key::prefix_end(prefix));
  for (rows->seek(prefix); rows->valid(); rows->next())
    queues.load(domain::stored_row<domain::queue_record>(rows->value()));
  queues.set_next_ids(start.next_queue, start.next_partition);
  return queues;
}

/// Points to `command` and shares the ownership of the request's variant.
template <class Command>
std::shared_ptr<const Command> share_command(const request& received,
                                             const Command& command) {
  return {received.command, &command};
}

// A purge has many large rows, so it reads only those for which a replay has
// stored its result.
bool names_removed_letter(const domain::transaction& command,
                          const group_context& context, queue_table& queues) {
  const auto& store = *context.store;
  return std::any_of(
    command.removed.begin(), command.removed.end(), [&](auto& letter) {
      const auto is_stored = [&] {
        return store.get(domain::key::dead_letter(letter.queue, letter.id))
          .has_value();
      };
      if (command.is_replay())
        return !queues.by_id(letter.queue) || !is_stored();
      return queries::find_stored_result(store, context.now(), letter.id,
                                         queries::replay_fingerprint) &&
             !is_stored();
    });
}

/// The rest of a transaction with more participants than fit in one slice.
class planning_task : public sliced_task {
public:
  planning_task(transaction_planner& planner, transaction_launcher& launcher,
                transaction_planner::progress state)
    : planner_(planner), launcher_(launcher), state_(std::move(state)) {}

  bool run_slice() override {
    if (!planner_.plan_slice(state_))
      return false;
    launcher_.launch(state_.take_draft());
    return true;
  }

private:
  transaction_planner& planner_;
  transaction_launcher& launcher_;
  transaction_planner::progress state_;
};

} // namespace

sequencer::sequencer(tenant_group_actor::pointer self, context_ptr context,
                     const leading& start,
                     std::shared_ptr<recent_transactions> recent,
                     domain::time_us event_retention_us)
  : self_(self), context_(std::move(context)),
    keys_([tenant_group = caf::actor_cast<caf::weak_actor_ptr>(self->ctrl()),
           epoch = context_->epoch](const lock_key& key) {
      if (auto actor = tenant_group.lock())
        caf::anon_send(caf::actor_cast<caf::actor>(actor),
                       keyed_request_finished{epoch, key});
    }),
    work_([this](request received) { dispatch(std::move(received)); },
          [this] { schedule_resume(); }),
    queues_(load_queue_table(*context_, start)),
    log_(self, context_, event_retention_us),
    registry_(self, context_, queues_),
    queue_admin_(context_, queues_, registry_, log_),
    gc_(context_, queues_, registry_, log_, keys_),
    launcher_(self, context_, log_, std::move(recent)),
    planner_({self, context_, registry_, queue_admin_, log_, launcher_,
              *leases_, keys_}),
    subscriptions_(
      {self, context_, queues_, registry_, log_, launcher_, work_, keys_}),
    flows_(self, context_, queues_, registry_, log_),
    pops_(self, context_, queues_, registry_, log_, keys_, leases_),
    steps_(
      {self, context_, planner_, launcher_, named_pops_, keys_, work_, log_}) {}

// -- ordering -----------------------------------------------------------------

std::optional<domain::reply>
sequencer::find_stored_reply(const domain::command& command) const {
  if (auto transaction = std::get_if<domain::transaction>(&command))
    return queries::find_stored_result(*context_->store, context_->now(),
                                       transaction->log_id(),
                                       transaction->fingerprint);
  if (auto pop = std::get_if<domain::pop>(&command))
    return named_pops_.reply_to_resent(*pop);
  return std::nullopt;
}

void sequencer::lock_until_reply(const lock_key& key, request& received) {
  keys_.lock(key);
  received.client =
    notify_before_reply(self_, keyed_request_finished{context_->epoch, key},
                        std::move(received.client));
}

void sequencer::wait_for(const lock_key& key, request received) {
  keys_.wait(key, [this, waiting = std::move(received)] { submit(waiting); });
}

// A request takes nothing until it can take everything, so none waits here
// while it holds a key.
std::optional<lock_key> sequencer::reserve(request& received) {
  const auto& command = *received.command;
  if (const auto* transaction = std::get_if<domain::transaction>(&command)) {
    if (const auto blocking = planner_.blocking_key(*transaction))
      return blocking;
    if (!transaction->key_id.nil())
      lock_until_reply(lock_key::request(transaction->key_id), received);
    return std::nullopt;
  }
  if (const auto* cancellation = std::get_if<domain::cancel_job>(&command)) {
    // Its transaction must not wait for a deletion while it pins the name.
    const auto queue =
      lock_key::queue(cancellation->tenant, cancellation->queue);
    return keys_.is_locked(queue)
             ? std::optional{queue}
             : job_locks{*cancellation}.blocking_key(keys_);
  }
  const auto group_key = group_change_key(command);
  if (group_key && keys_.is_locked(*group_key))
    return group_key;
  // A seek can be long, so each of its parts waits for the janitor itself.
  const bool pins_cleanup =
    group_key && !std::holds_alternative<domain::move_group>(command);
  if (pins_cleanup && keys_.is_locked(lock_key::cleanup()))
    return lock_key::cleanup();
  if (const auto key = deletion_key(command)) {
    if (!keys_.drain(*key))
      return key;
    lock_until_reply(*key, received);
  }
  if (group_key)
    lock_until_reply(*group_key, received);
  if (pins_cleanup)
    received.client =
      holding({keys_.pin(lock_key::cleanup())}, std::move(received.client));
  return std::nullopt;
}

void sequencer::cancel(const domain::pop& pop, domain::reply_to done) {
  auto unstarted = work_.remove_first([&](const request& waiting) {
    auto other = domain::pop_of(*waiting.command);
    return other && other->request_id == pop.request_id;
  });
  // Steps that are dropped here get the reply `retry`.
  if (unstarted && std::holds_alternative<domain::pop>(*unstarted->command))
    unstarted->client(domain::pop_reply{{}, {}, pop.group});
  if (unstarted || steps_.cancel_pop(pop.request_id) ||
      named_pops_.cancel(pop.request_id))
    return done(domain::pop_reply{});
  if (!pops_.cancel(pop, done) && done)
    submit({make_lease_release(pop.tenant, pop.request_id), std::move(done)});
}

void sequencer::schedule_resume() {
  if (!std::exchange(resume_scheduled_, true))
    self_->send(self_, resume{context_->epoch});
}

void sequencer::handle(const resume&) {
  resume_scheduled_ = false;
  if (gc_.pass_in_progress())
    gc_.run_slice();
  if (gc_.pass_in_progress())
    schedule_resume();
  work_.resume();
}

void sequencer::handle(const applied& notification) {
  for (auto& item : notification.items) {
    if (item.entry) {
      queue_admin_.on_applied(*item.entry);
      subscriptions_.on_applied(*item.entry);
    }
    if (item.sequence == foreign_sequence)
      registry_.forward_applied(item);
    else
      log_.on_applied(item.sequence);
  }
}

void sequencer::handle(const queue_creator_finished& message) {
  for (auto queue : message.queues)
    queue_admin_.on_creator_finished(queue);
  for (auto id : message.queues)
    if (const auto* queue = queues_.by_id(id); !queue || queue->creators == 0)
      keys_.unlock(lock_key::creation(id));
}

void sequencer::sweep() {
  auto progress = registry_.sweep();
  if (progress.finished && !gc_.pass_in_progress()) {
    queue_admin_.sweep();
    gc_.run_slice();
    if (gc_.pass_in_progress())
      schedule_resume();
  }
  self_->delayed_send(self_, progress.delay, actors::sweep{});
}

// -- commands -----------------------------------------------------------------

void sequencer::spawn_query(request received) {
  auto actor =
    self_->spawn(query, context_, received.command, std::move(received.client));
  queries_.add(*received.command, actor.address());
}

template <>
void sequencer::execute(const domain::transaction& command, request received) {
  if (names_removed_letter(command, *context_, queues_))
    return log_.reply_after_barrier(
      std::move(received.client),
      error{errc::not_found, "the dead letter has been removed"});
  if (auto refusal = planner_.refusal_of(command))
    return log_.reply_after_barrier(std::move(received.client),
                                    std::move(*refusal));
  received.client =
    fenced_reply(self_, context_, command, std::move(received.client));
  auto state = planner_.begin(share_command(received, command),
                              std::move(received.client));
  if (planner_.plan_slice(state))
    launcher_.launch(state.take_draft());
  else
    work_.continue_later(
      std::make_shared<planning_task>(planner_, launcher_, std::move(state)));
}

template <>
void sequencer::execute(const domain::commit_steps& command, request received) {
  steps_.start(share_command(received, command), std::move(received.client),
               received.is_retry);
}

template <>
void sequencer::execute(const domain::pop& command, request received) {
  if (command.explain) {
    received.client = flows_.with_holds(command, std::move(received.client));
    return spawn_query(std::move(received));
  }
  if (command.requires_queue && command.queue)
    if (auto exists = queues_.require(command.tenant, *command.queue); !exists)
      return log_.reply_after_barrier(std::move(received.client),
                                      exists.reason());
  named_pops_.serve(share_command(received, command),
                    std::move(received.client));
}

template <>
void sequencer::execute(const domain::extend_lease& command, request received) {
  if (const auto lease = domain::parse_uuid(command.lease_id)) {
    const auto key = lock_key::lease(*lease);
    const bool releases = is_lease_release(*received.command);
    if (releases ? !keys_.drain(key) : keys_.is_locked(key))
      return wait_for(key, std::move(received));
    if (releases && named_pops_.is_taken_over(*lease))
      return received.client(domain::extend_reply{});
    received.client = holding({keys_.pin(key)}, std::move(received.client));
  }
  launcher_.launch(planner_.plan_extension(share_command(received, command),
                                           std::move(received.client)));
}

template <>
void sequencer::execute(const domain::configure_queue& command,
                        request received) {
  // The pushes that have planned the queue decide whether it is a new one.
  if (const auto* queue = queues_.find(command.tenant, command.queue);
      queue && queue->creators > 0 && !queue->configured) {
    const auto key = lock_key::creation(queue->record.id);
    keys_.try_lock(key);
    return wait_for(key, std::move(received));
  }
  queue_admin_.configure(command, std::move(received.client));
}

template <>
void sequencer::execute(const domain::delete_queue& command, request received) {
  const resend_record record{context_, received};
  queue_admin_.erase(command, record, std::move(received.client));
}

template <>
void sequencer::execute(const domain::move_group& command, request received) {
  if (command.dry_run)
    return spawn_query(std::move(received));
  const resend_record record{context_, received};
  subscriptions_.move(share_command(received, command), record,
                      std::move(received.client));
}

template <>
void sequencer::execute(const domain::subscribe_group& command,
                        request received) {
  subscriptions_.subscribe(command, std::move(received.client));
}

template <>
void sequencer::execute(const domain::pause_group& command, request received) {
  subscriptions_.pause(command, std::move(received.client));
}

template <>
void sequencer::execute(const domain::cancel_job& command, request received) {
  jobs_.cancel(command, std::move(received));
}

template <>
void sequencer::execute(const domain::cancel_jobs& command, request received) {
  jobs_.cancel_many(command, std::move(received));
}

template <>
void sequencer::execute(const domain::retry_jobs& command, request received) {
  jobs_.retry(command, std::move(received));
}

template <>
void sequencer::execute(const domain::set_flow& command, request received) {
  flows_.set(command, std::move(received.client));
}

template <>
void sequencer::execute(const domain::describe_flow& command,
                        request received) {
  flows_.describe(command, std::move(received.client));
}

template <>
void sequencer::execute(const domain::replay_dead_letter&, request received) {
  self_->spawn(dead_letter_behavior, context_, tenant_group_handle{self_},
               std::move(received));
}

template <>
void sequencer::execute(const domain::remove_dead_letters&, request received) {
  self_->spawn(dead_letter_behavior, context_, tenant_group_handle{self_},
               std::move(received));
}

template <>
void sequencer::execute(const domain::replay_dead_letters& command,
                        request received) {
  if (command.jobs_only) {
    const auto queue =
      queries::job_queue_named(*context_->store, command.tenant, command.queue);
    if (!queue)
      return log_.reply_after_barrier(std::move(received.client),
                                      queue.reason());
  }
  self_->spawn(bulk_replay_behavior, context_, tenant_group_handle{self_},
               std::move(received.command), std::move(received.client));
}

template <>
void sequencer::execute(const domain::watch_keys& command, request received) {
  const auto now = context_->now();
  const auto index = domain::read_row<domain::namespace_row>(
    *context_->store,
    domain::key::watched_namespace(command.tenant, command.ns));
  // A new change index must know of every sweep that precedes it.
  const bool starts_index = !index || index->until <= now;
  if (starts_index && keys_.is_locked(lock_key::cleanup()))
    return wait_for(lock_key::cleanup(), std::move(received));
  registry_.kv(command.tenant)
    .send(self_, start_watch{share_command(received, command),
                             std::move(received.client), now,
                             starts_index ? keys_.pin(lock_key::cleanup())
                                          : row_pin{}});
}

template <>
void sequencer::execute(const domain::add_trace& command, request received) {
  const auto id = command.record.partition;
  auto queue = queue_admin_.owner(command.tenant, id);
  auto partition =
    queue ? stored_blocks{*context_->store, queue->record.id, id}.row()
          : std::nullopt;
  if (!partition)
    return log_.reply_after_barrier(std::move(received.client),
                                    domain::count_reply{});
  domain::put_trace effect{command.tenant, command.record,
                           context_->now() +
                             context_->limits.trace_retention_us};
  effect.record.queue = queue->record.name;
  effect.record.partition_name = partition->name;
  auto entry = std::make_shared<domain::log_entry>();
  entry->stamp = context_->now();
  entry->effects.emplace_back(std::move(effect));
  entry->principal = command.principal;
  log_.append_entry(std::move(entry), std::move(received.client),
                    domain::count_reply{true, 1});
}

template <>
void sequencer::execute(const domain::change_members& command,
                        request received) {
  self_->send(context_->raft,
              membership_request{share_command(received, command),
                                 std::move(received.client)});
}

template <>
void sequencer::execute(const domain::raise_format& command, request received) {
  const auto group = context_->group;
  // No client can send level 0. With it, an archiver asks for an empty entry.
  if (command.level == 0)
    return log_.append({}, std::move(received.client),
                       domain::format_reply{{{group, context_->level()}}});
  if (command.level <= context_->level())
    return received.client(domain::format_reply{{{group, context_->level()}}});
  const auto level = static_cast<format_level>(std::min<uint32_t>(
    command.level, std::numeric_limits<format_level>::max()));
  if (context_->formats)
    if (auto readable = context_->formats->check_members(group, level);
        !readable)
      return received.client(readable.reason());
  for (const auto* queue : queues_.raise_level(level))
    registry_.send_to_groups(*queue, queue_configured{queue->options});
  log_.append({}, std::move(received.client),
              domain::format_reply{{{group, level}}}, level);
}

template <>
void sequencer::execute(const domain::enable_encryption& command,
                        request received) {
  encryption_.enable(command, std::move(received.client));
}

// -- dispatch -----------------------------------------------------------------

// Only other attempts wait for the call's key, and they hold nothing.
void sequencer::dispatch_call(request received) {
  const auto key = lock_key::request(received.resend_id);
  if (keys_.is_locked(key))
    return wait_for(key, std::move(received));
  const domain::attempt_stamp attempt{std::exchange(received.call_attempt, 0)};
  if (status_of_attempt(*context_, received.resend_id, attempt) !=
      attempt_status::current)
    return received.client(superseded_error());
  lock_until_reply(key, received);
  received.client = fenced_reply(
    self_, context_, missing_fences(*context_, received.resend_id, attempt),
    std::move(received.client));
  dispatch(std::move(received));
}

void sequencer::dispatch(request received) {
  if (received.call_attempt != 0)
    return dispatch_call(std::move(received));
  // Keeps the command alive while its handler consumes the request.
  const auto command = received.command;
  auto transaction = std::get_if<domain::transaction>(command.get());
  const bool keyed = transaction && !transaction->key_id.nil();
  if (received.is_retry || keyed)
    if (auto stored = find_stored_reply(*command)) {
      if (const auto* pop = std::get_if<domain::pop>(command.get()))
        return named_pops_.deliver_again(*pop, std::move(*stored),
                                         std::move(received.client));
      const auto client =
        fenced_reply(self_, context_, std::get<domain::transaction>(*command),
                     std::move(received.client));
      return client(std::move(*stored));
    }
  if (received.is_retry && !transaction)
    if (auto stored = resend_record{context_, received}.find(
          resend_record::stage::complete))
      return received.client(std::move(*stored));
  if (const auto blocking = reserve(received))
    return wait_for(*blocking, std::move(received));
  std::visit(
    [&]<class Command>(const Command& typed) {
      if constexpr (domain::read_only_command<Command>)
        spawn_query(std::move(received));
      else
        execute(typed, std::move(received));
    },
    *command);
}

} // namespace queen::actors
