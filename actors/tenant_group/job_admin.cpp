#include "actors/tenant_group/job_admin.hpp"

#include "actors/domain/message_state.hpp"
#include "actors/domain/outcomes.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/dedup_marks.hpp"
#include "actors/protocol/resend_record.hpp"
#include "actors/query/jobs.hpp"
#include "actors/query/queries.hpp"
#include "actors/query/unfinished_jobs.hpp"
#include "actors/tenant_group/job_locks.hpp"
#include "actors/tenant_group/reply_hooks.hpp"
#include "actors/timer_wheel/cancelled_names.hpp"

#include <mutex>
#include <set>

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
  std::vector<std::string_view> unaffected, skipping;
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
    if (position->status == domain::job_status::skipped)
      skipping.push_back(group);
  }
  // No group has run the job, but one that is created later could.
  if (skipping.size() == readers.size())
    for (const auto group : skipping) {
      add_job(change, partition, group);
      std::erase(unaffected, group);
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

// With a fingerprint, a standalone node stores a result too.
constexpr uint64_t job_part_fingerprint = 1;

void name_job_part(const resend_record& record, domain::transaction& part,
                   std::string_view name) {
  if (const auto id = record.part_id(name); !id.nil()) {
    part.request_id = id;
    part.fingerprint = job_part_fingerprint;
  }
}

std::optional<domain::reply> find_job_part(const group_context& context,
                                           const resend_record& record,
                                           std::string_view name) {
  const auto id = record.part_id(name);
  if (id.nil())
    return std::nullopt;
  return queries::find_stored_result(*context.store, context.now(), id,
                                     job_part_fingerprint);
}

std::string cancellation_mark(const std::string& name) {
  return "job " + name;
}

/// Sums the replies of a page's cancellations, which arrive on any thread.
class cancellation_sum final : public domain::reply_port {
public:
  cancellation_sum(const queries::job_name_page& page, uint64_t earlier,
                   domain::reply_to client)
    : missing_(page.names.size()), sum_{earlier, page.resume_at},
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

job_admin::submitter job_admin::make_submitter(const domain::uuid& resend_id,
                                               bool is_retry) const {
  return [tenant_group = tenant_group_actor{parts_.self}, resend_id, is_retry,
          epoch = parts_.context->epoch](domain::command command,
                                         domain::reply_to client) {
    submit message{{}, epoch};
    message.requests.push_back(
      {std::make_shared<const domain::command>(std::move(command)),
       std::move(client), is_retry, resend_id});
    caf::anon_send(tenant_group, std::move(message));
  };
}

void job_admin::run(domain::transaction change, domain::reply_to on_done) {
  change.kind = domain::request_kind::ack;
  parts_.work.submit(
    request{std::make_shared<const domain::command>(std::move(change)),
            std::move(on_done)});
}

void job_admin::cancel(const domain::cancel_job& command, request received) {
  const resend_record record{parts_.context, received};
  auto client = std::move(received.client);
  const auto& store = *parts_.context->store;
  const auto now = parts_.context->now();
  const auto queue =
    queries::job_queue_named(store, command.tenant, command.queue);
  if (!queue)
    return parts_.log.reply_after_barrier(std::move(client), queue.reason());
  auto stored = received.is_retry
                  ? find_job_part(*parts_.context, record, command.name)
                  : std::nullopt;
  if (received.is_retry && !stored) // it may have run without a resend id
    stored = queries::find_stored_result(store, now, command.request_id);
  if (stored) {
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
  name_job_part(record, change, command.name);
  if (!received.resend_id.nil())
    change.kv.push_back(
      dedup_marks{store, command.tenant, received.resend_id}.put(
        cancellation_mark(command.name),
        outcomes::kept_us / domain::second_us));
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
    // The timer wheel marks a name that has only a timer.
    change.kv.push_back(
      mark_cancelled_name(store, command.tenant, command.queue, command.name));
  }
  if (change.timers.empty() && change.acks.empty())
    return parts_.log.reply_after_barrier(std::move(client),
                                          domain::job_reply{});
  run(
    std::move(change),
    on_reply([context = parts_.context,
              submit_again = make_submitter(received.resend_id), command,
              queue = *queue, pins = std::move(pins),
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
                            request received) {
  auto client = std::move(received.client);
  auto page = queries::select_jobs_to_cancel(*parts_.context->store,
                                             parts_.context->now(), command);
  if (!page)
    return parts_.log.reply_after_barrier(std::move(client), page.reason());
  std::set<std::string> listed;
  std::erase_if(page->names,
                [&](const auto& name) { return !listed.insert(name).second; });
  // Jobs that an earlier execution has cancelled may no longer be selected.
  uint64_t earlier = 0;
  if (received.is_retry && !received.resend_id.nil()) {
    const dedup_marks marks{*parts_.context->store, command.tenant,
                            received.resend_id};
    const auto now = parts_.context->now();
    earlier = marks.count(now);
    for (const auto& name : page->names)
      earlier -= marks.contains(cancellation_mark(name), now) ? 1 : 0;
  }
  if (page->names.empty())
    return parts_.log.reply_after_barrier(
      std::move(client), domain::cancel_jobs_reply{earlier, page->resume_at});
  const auto sum =
    std::make_shared<cancellation_sum>(*page, earlier, std::move(client));
  const auto submit_one = make_submitter(received.resend_id, received.is_retry);
  for (auto& name : page->names)
    submit_one(domain::cancel_job{parts_.context->env->new_uuid(),
                                  command.tenant, command.queue,
                                  std::move(name), command.principal},
               {sum, 0});
}

void job_admin::retry(const domain::retry_jobs& command, request received) {
  const resend_record record{parts_.context, received};
  auto client = std::move(received.client);
  const auto& store = *parts_.context->store;
  const auto now = parts_.context->now();
  const auto queue =
    queries::job_queue_named(store, command.tenant, command.queue);
  if (!queue)
    return parts_.log.reply_after_barrier(std::move(client), queue.reason());
  auto rest = command;
  if (const auto earlier =
        received.is_retry ? record.find_progress() : std::nullopt) {
    const auto stored =
      find_job_part(*parts_.context, record, earlier->position)
        .value_or(error{errc::timeout, "the result of the retry has expired"});
    const auto* done = committed_or_reply(stored, client);
    if (!done)
      return;
    rest.retried = earlier->count + count_changed_jobs(*done);
    rest.resume_at = earlier->position;
    if (rest.resume_at.empty())
      return client(domain::count_reply{true, rest.retried});
  }
  domain::transaction change;
  change.request_id = parts_.context->env->new_uuid();
  change.tenant = command.tenant;
  change.principal = command.principal;
  change.job = domain::job_change{domain::job_change::kind::retry};
  if (command.all)
    rest.resume_at = add_next_retries(store, now, *queue, rest, change);
  else
    add_named_retries(store, now, *queue, command, change);
  // Only the votes decide this part's count, so that is in its stored result.
  name_job_part(record, change, rest.resume_at);
  record.add_progress(change.kv, {rest.retried, rest.resume_at});
  run(std::move(change),
      on_reply([submit_rest = make_submitter(received.resend_id),
                rest = std::move(rest), client = std::move(client)](
                 const domain::reply& reply) mutable {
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
