// Finds, lists, cancels and retries the jobs of an unordered queue.

#include "actors/node/node.hpp"
#include "actors/query/job_list.hpp"
#include "net/api/approximate.hpp"
#include "net/api/bulk_write.hpp"
#include "net/api/caller.hpp"
#include "net/api/fields.hpp"
#include "net/api/idempotency.hpp"
#include "net/api/jobs/job_json.hpp"
#include "net/api/route.hpp"
#include "net/api/scope.hpp"

#include <absl/strings/escaping.h>

#include <set>

namespace queen::net {

namespace {

namespace queries = actors::queries;

constexpr size_t jobs_per_request_max = 1000;

result<std::string> read_job_queue(const request_context& request,
                                   const limits& bounds) {
  const auto& queue = request.path.at(0);
  TRY(check_path_name("queue", queue, bounds));
  TRY(require_queue(scope_of(request), queue));
  return queue;
}

template <class Command>
result<Command> job_command(const request_context& request,
                            const limits& bounds) {
  Command command;
  command.tenant = request.tenant;
  command.queue = TRY(read_job_queue(request, bounds));
  command.name = request.path.at(1);
  TRY(check_path_name("job", command.name, bounds));
  return command;
}

/// Submits the command, and responds with `render(command, reply, writer)`.
template <class Reply, class Command, class Render>
node_task job_task(const request_context& request, Command command,
                   Render render) {
  return [scope = scope_of(request), subject = request.producer_sub,
          command = std::move(command), render](
           const node_services& services, const response_callback& respond) {
    const job_writer writer{command.queue, scope,
                            services.store_of(command.tenant)->payload_key};
    auto submitted = std::make_shared<domain::command>(command);
    add_caller(*submitted, subject);
    services.submit(std::move(submitted), {}, [=](const domain::reply& reply) {
      const auto* result = std::get_if<Reply>(&reply);
      respond(result ? render(command, *result, writer)
                     : render_error(std::get<error>(reply)));
    });
  };
}

/// Runs a task that affects every reader of the queue, if the token may do
/// that.
node_task for_all_readers(const request_context& request, node_task task) {
  if (!scope_of(request).limits_groups())
    return task;
  return [tenant = request.tenant, name = request.path.at(0),
          scope = scope_of(request), task = std::move(task)](
           const node_services& services, const response_callback& respond) {
    services.read([=, store = services.store_of(tenant)] {
      const auto queue = queries::job_queue_named(*store, tenant, name);
      if (!queue)
        return respond(render_error(queue.reason()));
      for (const auto& [group, subscription] :
           actors::readers_of(*store, *queue))
        if (!scope.allows_group(group))
          return respond(error_response(
            errc::scope_denied,
            "the queue has a consumer group outside the token's scope"));
      services.post([=] { task(services, respond); });
    });
  };
}

http_response job_not_found(const std::string& queue, const std::string& name) {
  return error_response(
    errc::not_found,
    "queue '" + queue + "' has no job named '" + name +
      "'; a name is <partition>/<transactionId>. The job can still run if its "
      "row is in an outbox, or if this is the key of a timer that has fired");
}

http_response render_job(const domain::find_job& command,
                         const domain::job_reply& reply,
                         const job_writer& writer) {
  if (!reply.job)
    return job_not_found(command.queue, command.name);
  json_writer out{1024 + reply.job->payload.size()};
  writer.write(out, *reply.job);
  return {200, out.take(), {}};
}

parsed<node_task> parse_get_job(const request_context& request,
                                const limits& bounds) {
  auto command = TRY(job_command<domain::find_job>(request, bounds));
  return job_task<domain::job_reply>(request, std::move(command), &render_job);
}

// A cancelled timer leaves no job behind.
http_response render_cancelled_job(const domain::cancel_job& command,
                                   const domain::job_reply& reply,
                                   const job_writer& writer) {
  if (!reply.job && !reply.changed)
    return job_not_found(command.queue, command.name);
  json_writer out{1024};
  out.begin_object()
    .text("name", command.name)
    .text("queue", command.queue)
    .boolean("changed", reply.changed)
    .text("status", job_status_name(reply.changed || !reply.job
                                      ? domain::job_status::cancelled
                                      : reply.job->status));
  writer.write_groups(out, reply.job.value_or(domain::job_view{}));
  return {200, out.end_object().take(), {}};
}

parsed<node_task> parse_cancel_job(const request_context& request,
                                   const limits& bounds, id_source& ids) {
  auto command = TRY(job_command<domain::cancel_job>(request, bounds));
  TRY(check_bulk_write(request));
  command.request_id = ids.next();
  return for_all_readers(
    request, job_task<domain::job_reply>(request, std::move(command),
                                         &render_cancelled_job));
}

result<std::vector<std::string>> read_job_names(json_value list,
                                                const limits& bounds) {
  const error invalid{errc::bad_request,
                      "names must be an array of at most " +
                        std::to_string(jobs_per_request_max) + " strings"};
  if (!list.is(json_kind::array) ||
      list.children().size() > jobs_per_request_max)
    return invalid;
  std::set<std::string> names;
  for (const auto& element : list.children()) {
    auto name = element.text();
    if (!name)
      return invalid;
    TRY(check_path_name("job", *name, bounds));
    names.insert(std::move(*name));
  }
  return std::vector(names.begin(), names.end());
}

http_response render_retried_jobs(const domain::retry_jobs& command,
                                  const domain::count_reply& reply,
                                  const job_writer&) {
  json_writer out;
  out.begin_object()
    .text("queue", command.queue)
    .number("retried", reply.count);
  return {200, out.end_object().take(), {}};
}

http_response
render_retried_dead_jobs(const domain::replay_dead_letters& command,
                         const domain::replays_reply& reply,
                         const job_writer&) {
  json_writer out;
  out.begin_object()
    .text("queue", command.queue)
    .number("retried", reply.moved)
    .number("remaining", reply.remaining);
  return {200, out.end_object().take(), {}};
}

/// Replays the jobs' dead letters, each to the group in which it failed.
node_task retry_dead_jobs(const request_context& request,
                          const domain::retry_jobs& selection, id_source& ids) {
  constexpr uint32_t dead_jobs_max = 10'000;
  domain::replay_dead_letters command;
  command.tenant = selection.tenant;
  command.queue = selection.queue;
  command.group = selection.group;
  command.to = INT64_MAX;
  command.limit = dead_jobs_max;
  command.own_group_only = command.jobs_only = true;
  command.job_names = selection.names;
  command.replay_id = replay_id_of(request, ids);
  return job_task<domain::replays_reply>(request, std::move(command),
                                         &render_retried_dead_jobs);
}

parsed<node_task> parse_retry_jobs(const request_context& request,
                                   const limits& bounds, id_source& ids) {
  domain::retry_jobs command;
  command.tenant = request.tenant;
  command.queue = TRY(read_job_queue(request, bounds));
  const auto body = TRY(read_body(request));
  fields in{body, {}};
  command.all = in.optional_boolean("all").value_or(false);
  const bool dead = in.optional_boolean("dead").value_or(false);
  command.group = in.optional_text("consumerGroup");
  if (command.group == "")
    in.fail("consumerGroup", "must not be empty; omit it to select all groups");
  in.check_length("consumerGroup", command.group.value_or(""),
                  bounds.name_bytes_max);
  const auto names = body.present("names");
  if (names.has_value() == command.all)
    in.fail(R"(send either names or "all": true)");
  TRY(in.status());
  TRY(check_stated(request, {"consumerGroup", "names"}));
  TRY(check_bulk_write(request, {"consumerGroup"}));
  TRY(require_filter(scope_of(request), std::nullopt, command.group));
  if (names)
    command.names = TRY(read_job_names(*names, bounds));
  if (dead && names && command.names.empty())
    return error{errc::bad_request, "names must not be empty"};
  // A dead letter can belong to a group that no longer reads the queue.
  if (dead && !command.group && scope_of(request).limits_groups())
    return error{errc::scope_denied, "a token that is limited to some consumer "
                                     "groups must send consumerGroup"};
  auto task = dead ? retry_dead_jobs(request, command, ids)
                   : job_task<domain::count_reply>(request, command,
                                                   &render_retried_jobs);
  return command.group ? task : for_all_readers(request, task);
}

http_response render_cancelled_jobs(const domain::cancel_jobs& command,
                                    const domain::cancel_jobs_reply& reply,
                                    const job_writer&) {
  json_writer out;
  out.begin_object()
    .text("queue", command.queue)
    .number("cancelled", reply.cancelled)
    .text_or_null("nextAfter", absl::WebSafeBase64Escape(reply.resume_at));
  return {200, out.end_object().take(), {}};
}

void read_cancellation_filters(fields& in, const limits& bounds,
                               domain::cancel_jobs& command) {
  command.partition = in.optional_text("partition");
  in.check_length("partition", command.partition.value_or(""),
                  bounds.name_bytes_max);
  if (const auto name = in.optional_text("status")) {
    command.has_status = true;
    command.status = static_cast<domain::job_status>(
      std::find(job_status_names.begin(), job_status_names.end(), *name) -
      job_status_names.begin());
    if (is_finished(command.status))
      in.fail("status must be scheduled, waiting, running or retrying");
  }
  if (!absl::WebSafeBase64Unescape(in.optional_text("after").value_or(""),
                                   &command.resume_at))
    in.fail("after must be the nextAfter of the previous page");
}

parsed<node_task> parse_cancel_jobs(const request_context& request,
                                    const limits& bounds) {
  domain::cancel_jobs command;
  command.tenant = request.tenant;
  command.queue = TRY(read_job_queue(request, bounds));
  const auto body = TRY(read_body(request));
  fields in{body, {}};
  command.all = in.optional_boolean("all").value_or(false);
  const auto names = body.present("names");
  if (names.has_value() == command.all)
    in.fail(R"(send either names or "all": true)");
  if (command.all)
    read_cancellation_filters(in, bounds, command);
  // An ignored filter would cancel jobs that the client meant to keep.
  if (!refuses_unused(request) &&
      (!request.document->unread(1).empty() || !request.query.raw().empty()))
    in.fail(
      R"(the only filters are status and partition, in a body with "all": true)");
  TRY(in.status());
  TRY(check_stated(request, {"partition", "status", "names"}));
  TRY(check_bulk_write(request, {"partition", "status"}));
  if (names)
    command.names = TRY(read_job_names(*names, bounds));
  return for_all_readers(
    request, job_task<domain::cancel_jobs_reply>(request, std::move(command),
                                                 &render_cancelled_jobs));
}

queries::job_page_request read_job_page(const request_context& request,
                                        query_reader& in) {
  queries::job_page_request out;
  if (const auto name = in.text("status")) {
    const auto* found =
      std::find(job_status_names.begin(), job_status_names.end(), *name);
    if (found == job_status_names.end())
      in.fail("status must be scheduled, waiting, running, retrying, "
              "completed, dead, cancelled or skipped");
    else
      out.status =
        static_cast<domain::job_status>(found - job_status_names.begin());
  }
  if (const auto limit =
        in.integer("limit", 1, accepted_max(request, jobs_per_request_max)))
    out.limit = std::min(static_cast<size_t>(*limit), jobs_per_request_max);
  if (!absl::WebSafeBase64Unescape(in.text("after").value_or(""), &out.from))
    in.fail("after must be the nextAfter of the previous page");
  return out;
}

http_response render_job_list(const queries::job_selection& selection,
                              const queries::job_page_request& request,
                              const job_writer& writer) {
  const auto& readers = selection.view.readers();
  if (selection.group && !readers.empty() &&
      !readers.contains(*selection.group))
    return error_response(errc::not_found,
                          "no consumer group named '" + *selection.group +
                            "' reads queue '" + writer.queue + "'");
  auto page = list_jobs(selection, request);
  if (!page)
    return render_error(page.reason());
  const auto totals = count_jobs(selection);
  // Spares the client the empty pages of a status that has no index.
  if (request.status == domain::job_status::skipped && !totals.approximate &&
      totals.by_status.back() == 0)
    page->next.clear();
  json_writer out{1024 + 1024 * page->jobs.size()};
  out.begin_object().text("queue", writer.queue).key("jobs").begin_array();
  for (auto& job : page->jobs)
    writer.write(out, std::move(job));
  out.end_array().key("counts").begin_object();
  for (size_t status = 0; status < domain::job_status_count; ++status)
    out.number(job_status_names[status], totals.by_status[status]);
  write_approximate(out.end_object(), totals.approximate)
    .text_or_null("nextAfter", absl::WebSafeBase64Escape(page->next));
  return {200, out.end_object().take(), {}};
}

parsed<local_query> parse_list_jobs(const request_context& request,
                                    const limits& bounds) {
  const auto name = TRY(read_job_queue(request, bounds));
  query_reader in{request.query};
  const auto group = in.text("consumerGroup"), partition = in.text("partition");
  const auto page = read_job_page(request, in);
  TRY(in.status());
  TRY(require_filter(scope_of(request), name, group));
  return [=, tenant = request.tenant, scope = scope_of(request)](
           const persistence::store& store, domain::time_us now) {
    const auto queue = queries::job_queue_named(store, tenant, name);
    if (!queue)
      return render_error(queue.reason());
    const queries::queue_view view{store, now, *queue};
    return render_job_list({store, now, *queue, view, group, partition}, page,
                           {name, scope, store.payload_key});
  };
}

constexpr std::string_view jobs_schemas = R"(
JobStatus = 'scheduled' | 'waiting' | 'running' | 'retrying' | 'completed' | 'dead' | 'cancelled' | 'skipped'
JobInGroup = {
  consumerGroup: text
  status: JobStatus "the job's stage in its life cycle"
  attempts: int "deliveries so far"
  retryCount: int "spent retries"
  error: text | null "of the last failed attempt, up to 512 bytes"
  nextAttemptAt: time | null "while it is scheduled or retrying"
  finishedAt: time | null
  worker: text | null "the Queen-Worker header of the lease holder"
  leaseId: uuid | null
  leaseExpiresAt: time | null
}
Job = {
  name: text "the job's name: partition/transactionId"
  queue: text
  partition: text "as the producer named it"
  transactionId: text
  partitionId: digits | null "null while it is scheduled"
  id: uuid "the message's id"
  traceId: uuid | null
  createdAt: time
  payloadAvailable: bool "false if this node lacks the encryption key"
  data: any
  headers: Headers | null
  replayOf?: ReplayOf
  status: JobStatus "the job's stage in its life cycle"
  attempts: int "deliveries so far"
  retryCount: int
  error: text | null "of the last failed attempt"
  nextAttemptAt: time | null
  finishedAt: time | null
  worker: text | null
  leaseId: uuid | null
  leaseExpiresAt: time | null
  groups: [JobInGroup] "the job's state in each consumer group"
}
JobCounts = {scheduled: int, running: int, retrying: int, waiting: int,
  dead: int, cancelled: int, completed: int "jobs that were acked",
  skipped: int "jobs left out by a filter, start position or seek"}
)";

constexpr route jobs_routes[] = {
  {"GET",
   "/api/v1/jobs/:queue",
   access_level::read_only,
   scope_rule::handler,
   handler<&parse_list_jobs>,
   {.id = "listJobs",
    .summary = "Lists a queue's jobs, with counts by status",
    .query = R"({
     status?: JobStatus "selects jobs with this status"
     consumerGroup?: text "default: the status across all groups"
     partition?: text "as the producer named it"
     limit?: 1.. "default 100, at most 1000"
     after?: text "nextAfter of the previous page"})",
    .responses = "200: {queue: text, jobs: [Job], counts: JobCounts, "
                 "approximate?: bool, nextAfter: text | null}"}},
  {"POST",
   "/api/v1/jobs/:queue/retry",
   access_level::read_write,
   scope_rule::handler,
   handler<&parse_retry_jobs>,
   {.id = "retryJobs",
    .summary = "Ends the backoff of jobs, or runs dead jobs again",
    .body =
      R"({
         names?: [text] "the jobs to select, at most 1000",
         all?: bool "selects all matching jobs instead of names",
         consumerGroup?: text,
     dead?: bool "selects dead jobs instead of retrying ones"})",
    .responses =
      R"(200: {queue: text, retried: int, remaining?: int "dead letters left for another request"})",
    .idempotency_key = true}},
  {"POST",
   "/api/v1/jobs/:queue/cancel",
   access_level::read_write,
   scope_rule::handler,
   handler<&parse_cancel_jobs>,
   {.id = "cancelJobs",
    .summary = "Cancels jobs by name, or one page of those that match",
    .body = R"({
     names?: [text] "the jobs to select, at most 1000"
     all?: bool "selects all matching jobs instead of names"
     status?: 'scheduled' | 'waiting' | 'running' | 'retrying' "selects jobs
       with this status"
     partition?: text "as the producer named it"
     after?: text "nextAfter of the previous page"})",
    .responses = "200: {queue: text, cancelled: int, nextAfter: text | null}"}},
  {"GET",
   "/api/v1/jobs/:queue/*name",
   access_level::read_only,
   scope_rule::handler,
   handler<&parse_get_job>,
   {.id = "getJob",
    .summary = "Returns one job with its status in each consumer group",
    .responses = "200: Job"}},
  {"DELETE",
   "/api/v1/jobs/:queue/*name",
   access_level::read_write,
   scope_rule::handler,
   handler<&parse_cancel_job>,
   {.id = "cancelJob",
    .summary = "Cancels a job for every group that has not finished it",
    .responses = R"(200: {
         name: text "the job's name: partition/transactionId", queue: text,
         changed: bool,
         status: JobStatus "the job's stage in its life cycle",
         groups: [JobInGroup] "the job's state in each consumer group"})"}},
};

} // namespace

resource jobs_resource() {
  return {jobs_routes, jobs_schemas};
}

} // namespace queen::net
