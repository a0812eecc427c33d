// Lists, describes and deletes queues.

#include "actors/domain/feature_levels.hpp"
#include "actors/domain/tenant_keys.hpp"
#include "actors/protocol/state_encryption.hpp"
#include "actors/query/long_read.hpp"
#include "actors/query/queue_view.hpp"
#include "actors/query/stored_bytes.hpp"
#include "actors/runtime/environment.hpp"
#include "net/api/approximate.hpp"
#include "net/api/bulk_write.hpp"
#include "net/api/list_page.hpp"
#include "net/api/queue_not_found.hpp"
#include "net/api/queues/configure.hpp"
#include "net/api/response_cache.hpp"
#include "net/api/route.hpp"
#include "net/api/scope.hpp"
#include "net/metrics/backlog_scan.hpp"
#include "persistence/store/range_sizes.hpp"

namespace queen::net {

namespace {

// Without a tally, a larger queue reports null for `unread` and ignores
// filters.
constexpr uint64_t unread_partitions_max = 10'000;

void write_counts(json_writer& out, uint64_t pending, uint64_t processing,
                  uint64_t completed) {
  out.number("pending", pending)
    .number("processing", processing)
    .number("completed", completed);
}

/// Counts that the leader's reply lacks, read from this node's store.
struct local_counts {
  uint64_t bytes = 0;
  std::optional<uint64_t> unread; // empty if there are too many partitions
  std::optional<uint64_t> stored_bytes;
  bool approximate = false;
};

/// Also applies the groups' filters and the encryption switch to `summary`.
local_counts read_local_counts(const persistence::store& store,
                               domain::time_us now,
                               domain::queue_summary& summary) {
  local_counts out;
  summary.queue.options =
    actors::reported_options(store, summary.queue.options);
  out.bytes = retained_bytes(store, summary.queue.id);
  out.stored_bytes = actors::queries::stored_bytes(store, summary.queue);
  const actors::queries::queue_view view{store, now, summary.queue};
  const auto& readers = view.readers();
  const bool filtered =
    std::any_of(readers.begin(), readers.end(), [](auto& reader) {
      return reader.second && !reader.second->where.empty();
    });
  out.approximate = filtered;
  if (summary.partitions > unread_partitions_max &&
      !view.find_tally(std::nullopt))
    return out;
  const auto totals = view.totals();
  out.unread = totals.unread;
  out.approximate = totals.approximate;
  if (!filtered)
    return out;
  set_counts(summary, totals);
  const auto listed = std::exchange(summary.detail, {}).size();
  for (auto& depth : actors::queries::depth_for(store, now, summary.queue,
                                                readers, {0, listed}))
    summary.detail.push_back(counts_of(depth));
  return out;
}

void write_messages(json_writer& out, std::string_view name,
                    const domain::queue_summary& summary,
                    const local_counts& local) {
  out.key(name).begin_object().number("total", summary.messages);
  write_counts(out, summary.pending, summary.processing, summary.completed);
  out.number("deadLetter", summary.dead_letter);
  if (local.unread)
    out.number("unread", *local.unread);
  else
    out.null("unread");
  write_approximate(out, local.approximate).end_object();
}

void write_summary(json_writer& out, const domain::queue_summary& summary,
                   const local_counts& local) {
  const auto& queue = summary.queue;
  out.digits("id", queue.id)
    .text("name", queue.name)
    .text("queue", queue.name)
    .text("namespace", queue.name_space)
    .text("task", queue.task)
    .time("createdAt", queue.created_at);
  write_messages(out, "messages", summary, local);
  write_counts(out, summary.pending, summary.processing, summary.completed);
  out.number("deadLetter", summary.dead_letter)
    .number("retainedBytes", local.bytes)
    .raw("storedBytes",
         local.stored_bytes ? std::to_string(*local.stored_bytes) : "null")
    .text("storage", "segments")
    .key("options");
  write_options(out, queue.options);
}

void write_partition(json_writer& out, const persistence::store& store,
                     domain::queue_id queue,
                     const domain::partition_counts& counts) {
  auto times = actors::queries::times_of(store, queue, counts.id);
  out.begin_object()
    .digits("id", counts.id)
    .text("name", counts.name)
    .text("partition", counts.name)
    .digits("partitionId", counts.id)
    .time("createdAt", times.first)
    .time("oldestMessage", times.oldest)
    .time("newestMessage", times.newest)
    .key("offsets")
    .begin_object()
    .number("start", counts.log_start)
    .number("next", counts.next)
    .end_object();
  write_counts(out, counts.pending, counts.processing, counts.completed);
  out.key("stats").begin_object().number("total",
                                         counts.next - counts.log_start);
  write_counts(out, counts.pending, counts.processing, counts.completed);
  out.null("failed").number("deadLetter", 0).end_object().end_object();
}

void write_listed_queue(json_writer& out, const persistence::store& store,
                        domain::time_us now, domain::queue_summary summary) {
  out.begin_object();
  write_summary(out, summary, read_local_counts(store, now, summary));
  out.number("partitions", summary.partitions).end_object();
}

std::string serialize_queue(const persistence::store& store,
                            domain::time_us now, const domain::uuid& tenant,
                            const std::string& queue) {
  auto read = actors::queries::make_long_read(
    domain::describe_queue{tenant, queue}, now, SIZE_MAX);
  for (size_t budget = SIZE_MAX; !read->step(store, budget);
       budget = SIZE_MAX) {
  }
  auto reply = read->take();
  auto& summary = std::get<domain::describe_queue_reply>(reply).queue;
  json_writer out{1200};
  if (summary)
    write_listed_queue(out, store, now, *summary);
  return out.take();
}

void write_size(json_writer& out, std::string_view rows_name,
                std::string_view bytes_name, const persistence::store& store,
                const std::string& prefix) {
  auto size =
    persistence::size_of_range(store, prefix, domain::key::prefix_end(prefix));
  out.number(rows_name, size.rows).number(bytes_name, size.bytes);
}

struct label_filter {
  std::optional<std::string> name_space, task;

  bool selects(const domain::queue_record& queue) const {
    return (!name_space || *name_space == queue.name_space) &&
           (!task || *task == queue.task);
  }
};

http_response render_queue_list(const persistence::store& store,
                                domain::time_us now, const domain::uuid& tenant,
                                const domain::token_scope& scope,
                                const label_filter& labels,
                                const domain::list_queues_reply& reply) {
  json_writer out{64 + reply.queues.size() * 1200};
  out.begin_object().key("queues").begin_array();
  for (const auto& summary : reply.queues)
    if (scope.allows_queue(summary.queue.name) && labels.selects(summary.queue))
      write_listed_queue(out, store, now, summary);
  out.end_array();
  // These totals cover the whole tenant.
  if (!scope.is_limited()) {
    write_size(out, "kvRows", "kvBytes", store,
               domain::key::keys_of_tenant(tenant));
    write_size(out, "timerRows", "timerBytes", store,
               domain::key::timers_of_tenant(tenant));
  }
  return {200, out.end_object().take(), {}};
}

http_response render_queue(const persistence::store& store, domain::time_us now,
                           const std::string& name,
                           const domain::describe_queue_reply& reply,
                           std::string_view default_retry_delay_ms) {
  if (!reply.queue)
    return queue_not_found(name);
  auto summary = *reply.queue;
  auto local = read_local_counts(store, now, summary);
  json_writer out{1024 + summary.detail.size() * 320};
  out.begin_object();
  write_summary(out, summary, local);
  write_messages(out, "totals", summary, local);
  const bool encrypts_all =
    actors::reported_options(store, {}).encryption_enabled;
  if (!default_retry_delay_ms.empty() || encrypts_all) {
    out.key("defaults").begin_object();
    if (!default_retry_delay_ms.empty())
      out.raw("retryDelay", default_retry_delay_ms);
    if (encrypts_all)
      out.boolean("encryptionEnabled", true);
    out.end_object();
  }
  out.number("partitionCount", summary.partitions)
    .key("partitions")
    .begin_array();
  for (const auto& counts : summary.detail)
    write_partition(out, store, summary.queue.id, counts);
  return {200, out.end_array().end_object().take(), {}};
}

/// The leader computes the counts, so that they include the latest writes. The
/// remaining fields come from this node's store.
template <class Reply>
node_task counted_by_leader(
  domain::uuid tenant, domain::command command,
  std::function<http_response(const persistence::store&, const Reply&)> write) {
  auto shared_command =
    std::make_shared<const domain::command>(std::move(command));
  return [=](const node_services& services, const response_callback& respond) {
    services.submit(shared_command, {}, [=](const domain::reply& reply) {
      auto counted = std::get_if<Reply>(&reply);
      if (!counted)
        return respond(render_error(std::get<error>(reply)));
      auto store = services.store_of(tenant);
      services.read(
        [=, counted = *counted] { respond(write(*store, counted)); });
    });
  };
}

node_task list_all_queues(const request_context& request,
                          const label_filter& labels) {
  return counted_by_leader<domain::list_queues_reply>(
    request.tenant, domain::list_queues{request.tenant},
    [now = request.now, tenant = request.tenant, labels,
     scope = scope_of(request)](auto& store, auto& reply) {
      return render_queue_list(store, now, tenant, scope, labels, reply);
    });
}

/// For clients that poll: the response may be up to ten seconds old.
node_task cached_queue_list(node_task list, const domain::uuid& tenant) {
  return [list = std::move(list), tenant](const node_services& services,
                                          const response_callback& respond) {
    // Compressing a long list would block the I/O thread.
    auto respond_from_reader = [read = services.read,
                                respond](http_response response) {
      read(
        [respond, status = response.status, body = std::move(response.body)] {
          respond({status, body, {}});
        });
    };
    services.queue_lists->get(
      tenant, services.env, respond_from_reader, [&](const auto& put) {
        auto& env = services.env;
        list(services.shared(),
             [post = services.post, put, &env,
              started_us = env.steady_us()](const http_response& response) {
               post([put, status = response.status, body = response.body,
                     elapsed_us = env.steady_us() - started_us] {
                 put({status, body, {}}, elapsed_us);
               });
             });
      });
  };
}

local_query list_queue_page(const request_context& request,
                            const label_filter& labels,
                            list_request page_request) {
  return [labels, tenant = request.tenant, scope = scope_of(request),
          page_request = std::move(page_request)](
           const persistence::store& store, domain::time_us now) {
    std::vector<list_element> elements;
    for (auto& queue : queues_in_scope(store, tenant, scope))
      if (labels.selects(queue))
        elements.push_back(
          {queue.name, [&store, now, tenant, name = queue.name] {
             return serialize_queue(store, now, tenant, name);
           }});
    return render_page("queues", page_of(std::move(elements), page_request));
  };
}

/// The leader computes the full list. Pages come from this node's store.
parsed_request parse_queue_list(const request_context& request) {
  query_reader in{request.query};
  auto page_request = read_list_request(request, in);
  const label_filter labels{in.text("namespace"), in.text("task")};
  // The cache has the whole list of a tenant.
  bool cached = in.text("stats") == "cached" &&
                !scope_of(request).is_limited() && !labels.name_space &&
                !labels.task;
  if (auto status = in.status(); !status)
    return render_error(status.reason());
  if (!page_request.wants_full_list())
    return list_queue_page(request, labels, std::move(page_request));
  auto list = list_all_queues(request, labels);
  return cached ? cached_queue_list(std::move(list), request.tenant) : list;
}

parsed<node_task> describe_one_queue(const request_context& request,
                                     const limits& bounds) {
  const auto& name = request.path.at(0);
  TRY(check_path_name("queue", name, bounds));
  TRY(require_queue(scope_of(request), name));
  return node_task{[tenant = request.tenant, now = request.now, name,
                    level = request.level](const node_services& services,
                                           const response_callback& respond) {
    const auto delay_ms =
      level < feature::patient_retries ? services.settings.retry_delay_ms : "";
    counted_by_leader<domain::describe_queue_reply>(
      tenant, domain::describe_queue{tenant, name},
      [now, name, delay_ms](auto& store, auto& reply) {
        return render_queue(store, now, name, reply, delay_ms);
      })(services, respond);
  }};
}

parsed<domain::delete_queue> parse_delete_queue(const request_context& request,
                                                const limits& bounds) {
  domain::delete_queue out;
  out.tenant = request.tenant;
  out.queue = request.path.at(0);
  TRY(check_path_name("queue", out.queue, bounds));
  TRY(check_bulk_write(request));
  return out;
}

http_response render_delete_queue(const domain::delete_queue& command,
                                  const domain::delete_queue_reply& reply) {
  json_writer out;
  out.begin_object()
    .boolean("deleted", reply.existed)
    .boolean("existed", reply.existed)
    .text("queue", command.queue)
    .end_object();
  return {200, out.take(), {}};
}

constexpr std::string_view queues_schemas = R"(
MessageCounts = {
  total: int "the number of retained messages"
  pending: int
  processing: int
  completed: int
  deadLetter: int
  unread: int | null
  approximate?: bool "a filter was not applied to every message: pending may be too high"
}
QueueRow = {
  id: digits "the queue's id"
  name: text "the queue's name"
  queue: text
  namespace: text
  task: text
  createdAt: time
  partitions: int
  messages: MessageCounts
  pending: int
  processing: int
  completed: int
  deadLetter: int
  retainedBytes?: int
  storedBytes?: int | null "as maxStoredBytes counts them; null without a limit"
  storage: text
  options: QueueOptions
}
QueueDetail = {
  id: digits "the queue's id"
  name: text "the queue's name"
  queue: text
  namespace: text
  task: text
  createdAt: time
  partitions: [{
    id: digits "the partition's id"
    name: text "the partition's name"
    partition: text
    partitionId: digits
    createdAt?: time | null "null once retention has removed its first message"
    offsets: {start: int, next: int "the offset of the next pushed message"}
    pending: int
    processing: int
    completed: int
    oldestMessage?: time | null
    newestMessage?: time | null
    stats: {
      total: int "the number of retained messages"
      pending: int
      processing: int
      completed: int
      failed: int | null "not counted; null"
      deadLetter: int "always 0"
    }
  }] "at most 1000"
  partitionCount: int
  defaults?: {
    retryDelay?: int "DEFAULT_RETRY_DELAY_MS, below format level 11"
    encryptionEnabled?: bool "true while all data is encrypted"
  } "option defaults that the cluster overrides"
  messages: MessageCounts
  totals: MessageCounts
  pending: int
  processing: int
  completed: int
  deadLetter: int
  retainedBytes?: int
  storedBytes?: int | null "as maxStoredBytes counts them; null without a limit"
  storage: text
  options: QueueOptions
}
)";

constexpr route queues_routes[] = {
  {"GET",
   "/api/v1/resources/queues",
   access_level::read_only,
   scope_rule::handler,
   handler<&parse_queue_list>,
   {.id = "listQueues",
    .summary = "Lists queues",
    .query = R"({
         stats?: text "cached accepts counts up to ten seconds old",
         namespace?: text "selects queues with this namespace label",
         task?: text "selects queues with this task label"})",
    .shared_query = list_parameters_doc,
    .responses = R"(200: {
     queues: [QueueRow | Projection]
     kvRows?: int
     kvBytes?: int
     timerRows?: int
     timerBytes?: int
     nextAfter?: text | null})",
    .current_header = true}},
  {"GET",
   "/api/v1/resources/queues/:queue",
   access_level::read_only,
   scope_rule::handler,
   handler<&describe_one_queue>,
   {.id = "getQueue",
    .summary = "Returns one queue with its partitions",
    .responses = "200: QueueDetail",
    .current_header = true}},
  {"DELETE",
   "/api/v1/resources/queues/:queue",
   access_level::admin,
   scope_rule::command,
   handler<&parse_delete_queue, &render_delete_queue>,
   {.id = "deleteQueue",
    .summary = "Deletes a queue and all its data",
    .responses = R"(200: {
         deleted: bool "whether the queue was deleted", existed: bool,
         queue: text})"}},
};

} // namespace

resource queues_resource() {
  return {queues_routes, queues_schemas};
}

} // namespace queen::net
