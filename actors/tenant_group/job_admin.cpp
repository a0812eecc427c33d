#include "actors/tenant_group/job_admin.hpp"

#include "actors/domain/message_state.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/query/jobs.hpp"
#include "actors/query/queries.hpp"
#include "actors/query/unfinished_jobs.hpp"
#include "actors/tenant_group/job_locks.hpp"
#include "actors/tenant_group/reply_hooks.hpp"

#include <mutex>

namespace queen::actors {

namespace {

// A retry of all jobs runs in parts of this size.
constexpr size_t retries_per_part = 256, cursors_per_part = 4096;

void add_job(domain::transaction& change, domain::partition_id partition,
             std::string_view group) {
  auto& ack = change.acks.emplace_back();
  ack.partition = partition;
  ack.group = group;
}

uint64_t count_changed_jobs(const domain::transaction_reply& reply) {
  return static_cast<uint64_t>(
    std::count_if(reply.acks.begin(), reply.acks.end(),
                  [](auto& ack) { return ack.success; }));
}

bool cancelled_timer(const domain::transaction_reply& reply) {
  return !reply.timers.empty() &&
         reply.timers.front().status == domain::timer_status::cancelled;
}

/// Null, after replying to the client, unless the transaction has committed.
const domain::transaction_reply*
committed_or_reply(const domain::reply& reply, const domain::reply_to& client) {
  const auto* done = std::get_if<domain::transaction_reply>(&reply);
  if (done && done->reason == domain::abort_reason::none)
    return done;
  client(done ? domain::reply{error{errc::internal, done->error}} : reply);
  return nullptr;
}

/// For a cancellation of which an earlier attempt has changed something.
domain::reply_to as_changed(domain::reply_to client) {
  return on_reply([client = std::move(client)](domain::reply reply) {
    if (auto* cancelled = std::get_if<domain::job_reply>(&reply))
      cancelled->changed = true;
    client(std::move(reply));
  });
}

// A named group's subscription is stored before its first claim. The default
// group has none, so its first claim may be in flight although it is no reader.
void add_readers(const persistence::store& store, domain::time_us now,
                 const domain::queue_record& queue,
                 domain::partition_id partition, domain::transaction& change) {
  const auto readers = or_default_reader(readers_of(store, queue));
  domain::job_change cancellation;
  std::vector<std::string_view> unaffected;
  if (!readers.contains(std::string{domain::queue_mode_group}))
    unaffected.push_back(domain::queue_mode_group);
  for (const auto& [group, subscription] : readers) {
    const auto position =
      queries::position_reader{store, now, queue, group, subscription}.at(
        partition);
    if (!position)
      continue;
    cancellation.end = std::max(cancellation.end, position->next);
    if (position->pending() != 0)
      add_job(change, partition, group);
    else if (position->filtered_out == 0)
      unaffected.push_back(group);
  }
  cancellation.optional_from = change.acks.size();
  for (const auto group : unaffected)
    add_job(change, partition, group);
  change.job = cancellation;
}

// A cursor keeps its delay after retention has erased the job.
bool is_retrying(const persistence::store& store, domain::time_us now,
                 const domain::queue_record& queue,
                 domain::partition_id partition,
                 const domain::cursor_record& cursor) {
  if (held_until(cursor, queue.options) <= now)
    return false;
  const auto row = domain::read_row<domain::partition_row>(
    store, domain::key::partition(queue.id, partition));
  return row && domain::first_pending(*row, cursor.cursor) < row->next;
}

void add_named_retries(const persistence::store& store, domain::time_us now,
                       const domain::queue_record& queue,
                       const domain::retry_jobs& command,
                       domain::transaction& change) {
  const auto readers = command.group
                         ? queue_readers{{*command.group, std::nullopt}}
                         : readers_of(store, queue);
  for (const auto& name : command.names) {
    const auto partition = domain::read_row<uint64_t>(
      store, domain::key::partition_by_name(queue.id, name));
    if (!partition)
      continue;
    for (const auto& [group, subscription] : readers) {
      const auto cursor = domain::read_row<domain::cursor_record>(
        store, domain::key::cursor(queue.id, group, *partition));
      if (cursor && is_retrying(store, now, queue, *partition, *cursor))
        add_job(change, *partition, group);
    }
  }
}

/// Returns where the next part resumes; empty after the last one. Jobs that
/// have never been delivered have no cursor, and cost nothing.
std::string add_next_retries(const persistence::store& store,
                             domain::time_us now,
                             const domain::queue_record& queue,
                             const domain::retry_jobs& command,
                             domain::transaction& change) {
  const auto rows = domain::scan_prefix(
    store,
    command.group ? domain::key::cursors_of(queue.id, *command.group)
                  : domain::key::cursors_of_queue(queue.id),
    command.resume_at);
  for (size_t read = 0; rows->valid(); ++read, rows->next()) {
    if (read == cursors_per_part || change.acks.size() == retries_per_part)
      return std::string{rows->key()};
    domain::queue_id owner = 0;
    domain::partition_id partition = 0;
    std::string group;
    domain::require_key(
      domain::key::parse_cursor(rows->key(), owner, group, partition));
    if (is_retrying(store, now, queue, partition,
                    domain::stored_row<domain::cursor_record>(rows->value())))
      add_job(change, partition, group);
  }
  return {};
}

/// Sums the replies of a page's cancellations, which arrive on any thread.
class cancellation_sum final : public domain::reply_port {
public:
  cancellation_sum(const queries::job_name_page& page, domain::reply_to client)
    : missing_(page.names.size()), sum_{0, page.resume_at},
      client_(std::move(client)) {}

  void deliver(uint64_t, domain::reply reply) override {
    {
      const std::lock_guard lock{mutex_};
      if (const auto* job = std::get_if<domain::job_reply>(&reply))
        sum_.cancelled += job->changed ? 1 : 0;
      else
        failure_ = std::move(reply);
      if (--missing_ != 0)
        return;
    }
    client_(failure_.value_or(domain::reply{sum_}));
  }

private:
  std::mutex mutex_;
  size_t missing_;
  domain::cancel_jobs_reply sum_;
  std::optional<domain::reply> failure_;
  domain::reply_to client_;
};

} // namespace

job_admin::submitter job_admin::make_submitter() const {
  return [tenant_group = tenant_group_actor{parts_.self},
          epoch = parts_.context->epoch](domain::command command,
                                         domain::reply_to client) {
    submit message{{}, epoch};
    message.requests.push_back(
      {std::make_shared<const domain::command>(std::move(command)),
       std::move(client)});
    caf::anon_send(tenant_group, std::move(message));
  };
}

void job_admin::run(domain::transaction change, domain::reply_to on_done) {
  change.kind = domain::request_kind::ack;
  parts_.work.submit(
    request{std::make_shared<const domain::command>(std::move(change)),
            std::move(on_done)});
}

void job_admin::cancel(const domain::cancel_job& command,
                       domain::reply_to client, bool is_retry) {
  const auto& store = *parts_.context->store;
  const auto now = parts_.context->now();
  const auto queue =
    queries::job_queue_named(store, command.tenant, command.queue);
  if (!queue)
    return parts_.log.reply_after_barrier(std::move(client), queue.reason());
  if (const auto stored =
        is_retry ? queries::find_stored_result(store, now, command.request_id)
                 : std::nullopt) {
    const auto* done = committed_or_reply(*stored, client);
    if (!done)
      return;
    // The cancellation was complete, and the name may now have a new job.
    if (done->timers.empty() ? count_changed_jobs(*done) != 0
                             : cancelled_timer(*done))
      return client(domain::job_reply{
        queries::read_job(store, now, *queue, command.name), true});
    client = as_changed(std::move(client));
  }

  domain::transaction change;
  change.request_id = command.request_id;
  change.tenant = command.tenant;
  change.principal = command.principal;
  // The timer is read first: if it has fired, the partition exists.
  if (store.get(
        domain::key::timer(command.tenant, command.queue, command.name))) {
    auto& timer = change.timers.emplace_back();
    timer.kind = domain::timer_op_kind::cancel;
    timer.queue = command.queue;
    timer.timer_key = command.name;
  }
  row_pins pins;
  job_locks{command}.pin(parts_.locks, pins);
  // A group that subscribes from now on does not vote, so it must not claim.
  if (const auto partition = domain::read_row<uint64_t>(
        store, domain::key::partition_by_name(queue->id, command.name))) {
    pins.push_back(parts_.locks.pin(lock_key::cancellation(*partition)));
    add_readers(store, now, *queue, *partition, change);
  }
  if (change.timers.empty() && change.acks.empty())
    return parts_.log.reply_after_barrier(std::move(client),
                                          domain::job_reply{});
  run(
    std::move(change),
    on_reply([context = parts_.context, submit_again = make_submitter(),
              command, queue = *queue, pins = std::move(pins),
              client = std::move(client)](const domain::reply& reply) mutable {
      pins.clear();
      const auto* done = committed_or_reply(reply, client);
      if (!done)
        return;
      const bool changed =
        cancelled_timer(*done) || count_changed_jobs(*done) != 0;
      domain::job_reply out{
        queries::read_job(*context->store, context->now(), queue, command.name),
        changed};
      // The timer has fired meanwhile, or the job got another reader.
      if (out.job && !is_finished(out.job->status) &&
          (!changed || (!done->timers.empty() && !cancelled_timer(*done))))
        submit_again(command, changed ? as_changed(client) : client);
      else
        client(std::move(out));
    }));
}

void job_admin::cancel_many(const domain::cancel_jobs& command,
                            domain::reply_to client) {
  auto page = queries::select_jobs_to_cancel(*parts_.context->store,
                                             parts_.context->now(), command);
  if (!page)
    return parts_.log.reply_after_barrier(std::move(client), page.reason());
  if (page->names.empty())
    return parts_.log.reply_after_barrier(
      std::move(client), domain::cancel_jobs_reply{0, page->resume_at});
  const auto sum = std::make_shared<cancellation_sum>(*page, std::move(client));
  const auto submit_one = make_submitter();
  for (auto& name : page->names)
    submit_one(domain::cancel_job{parts_.context->env->new_uuid(),
                                  command.tenant, command.queue,
                                  std::move(name), command.principal},
               {sum, 0});
}

void job_admin::retry(const domain::retry_jobs& command,
                      const domain::uuid& resend_id, domain::reply_to client) {
  const auto& store = *parts_.context->store;
  const auto now = parts_.context->now();
  const auto queue =
    queries::job_queue_named(store, command.tenant, command.queue);
  if (!queue)
    return parts_.log.reply_after_barrier(std::move(client), queue.reason());
  if (const auto stored =
        resend_id.nil() ? std::nullopt
                        : queries::find_stored_result(store, now, resend_id)) {
    if (const auto* done = committed_or_reply(*stored, client))
      client(domain::count_reply{true, count_changed_jobs(*done)});
    return;
  }
  domain::transaction change;
  change.request_id = parts_.context->env->new_uuid();
  change.tenant = command.tenant;
  change.principal = command.principal;
  change.job = domain::job_change{domain::job_change::kind::retry};
  auto rest = command;
  if (command.all)
    rest.resume_at = add_next_retries(store, now, *queue, command, change);
  else
    add_named_retries(store, now, *queue, command, change);
  if (rest.resume_at.empty() && !resend_id.nil())
    change.request_id = resend_id; // the result of its only part is the reply
  run(
    std::move(change),
    on_reply([submit_rest = make_submitter(), rest = std::move(rest),
              client = std::move(client)](const domain::reply& reply) mutable {
      const auto* done = committed_or_reply(reply, client);
      if (!done)
        return;
      rest.retried += count_changed_jobs(*done);
      if (rest.resume_at.empty())
        client(domain::count_reply{true, rest.retried});
      else
        submit_rest(rest, client);
    }));
}

} // namespace queen::actors
