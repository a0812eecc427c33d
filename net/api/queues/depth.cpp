// Backlog counts by queue, partition, namespace and task.

#include "actors/domain/stored_rows.hpp"
#include "actors/partition/block_reader.hpp"
#include "actors/query/queue_view.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/analytics/gather_history.hpp"
#include "net/api/approximate.hpp"
#include "net/api/list_page.hpp"
#include "net/api/queue_not_found.hpp"
#include "net/api/route.hpp"
#include "net/api/scope.hpp"

#include <algorithm>
#include <set>

#include <fmt/format.h>

namespace queen::net {

namespace {

namespace queries = actors::queries;
using domain::queue_record;

constexpr size_t listed_max = 1000;

http_response
write_depth(const queue_record& queue, const std::optional<std::string>& group,
            const std::optional<domain::group_record>& subscription,
            const std::vector<queries::partition_depth>& partitions,
            const queries::depth_totals& totals) {
  bool conflation = subscription && subscription->conflation;
  // A conflating group receives one message per partition.
  json_writer out{512 + 100 * std::min(partitions.size(), listed_max)};
  out.begin_object()
    .text("queue", queue.name)
    .text_or_null("group", group.value_or(""))
    .number("pending", totals.pending)
    .number("processing", totals.processing)
    .number("ready", totals.ready())
    .number("partitionsPending", totals.partitions_pending)
    .number("partitionsReady", totals.partitions_ready)
    .boolean("conflation", conflation)
    .number("effectivePending",
            conflation ? totals.partitions_pending : totals.pending)
    .number("effectiveReady",
            conflation ? totals.partitions_ready : totals.ready())
    .number("unread", totals.unread);
  write_approximate(out, totals.approximate);
  if (subscription && !subscription->where.empty())
    out.boolean("filtered", true).text("where", subscription->where);
  out.key("partitions").begin_array();
  for (size_t i = 0; i < std::min(partitions.size(), listed_max); ++i) {
    out.begin_object()
      .text("partition", partitions[i].name)
      .number("pending", partitions[i].pending)
      .number("processing", partitions[i].processing)
      .number("ready", partitions[i].ready());
    write_approximate(out, partitions[i].approximate).end_object();
  }
  out.end_array().end_object();
  return {200, out.take(), {}};
}

/// Sums the queues by one of their labels.
local_query by_label(const request_context& request, std::string_view list,
                     std::string_view label, std::string queue_record::*field) {
  return [tenant = request.tenant, scope = scope_of(request), list, label,
          field](const persistence::store& store, domain::time_us now) {
    std::map<std::string, std::pair<uint64_t, queries::depth_totals>> by_name;
    for (auto& queue : queues_in_scope(store, tenant, scope)) {
      auto& [queues, sum] = by_name[queue.*field];
      ++queues;
      sum.add(queries::queue_view{store, now, queue}.totals());
    }
    json_writer out{1024};
    out.begin_object().key(list).begin_array();
    for (auto& [name, sums] : by_name) {
      out.begin_object()
        .text(label, name)
        .number("queues", sums.first)
        .number("partitions", sums.second.partitions)
        .key("messages")
        .begin_object()
        .number("total", sums.second.retained)
        .number("pending", sums.second.pending)
        .end_object();
      write_approximate(out, sums.second.approximate).end_object();
    }
    out.end_array().end_object();
    return http_response{200, out.take(), {}};
  };
}

struct partition_backlog {
  queries::partition_depth depth;
  domain::queue_id queue = 0;
  std::string queue_name = {}; // set if the request names no queue
};

/// The age of the oldest message that some consumer group has not consumed.
int64_t lag_s(const persistence::store& store, domain::time_us now,
              const partition_backlog& backlog) {
  auto block =
    actors::stored_blocks{store, backlog.queue, backlog.depth.partition}
      .holding(backlog.depth.oldest);
  return block
           ? std::max<int64_t>(0, now - block->created_at()) / domain::second_us
           : 0;
}

std::string write_partition_backlog(const persistence::store& store,
                                    domain::time_us now,
                                    const partition_backlog& backlog) {
  auto& depth = backlog.depth;
  json_writer out{256};
  out.begin_object()
    .text("partition", depth.name)
    .digits("id", depth.partition)
    .number("pending", depth.pending)
    .number("processing", depth.processing);
  write_approximate(out, depth.approximate);
  if (!backlog.queue_name.empty())
    out.text("queue", backlog.queue_name);
  out.key("lagSeconds");
  if (depth.pending > 0)
    out.number(static_cast<uint64_t>(lag_s(store, now, backlog)));
  else
    out.null();
  return out.end_object().take();
}

parsed<local_query> queue_depth(const request_context& request,
                                const limits& bounds) {
  auto& name = request.path.at(0);
  query_reader query{request.query};
  auto group = query.text("group");
  if (auto problem = path_name_problem("queue", name, bounds); !problem.empty())
    query.fail(problem);
  TRY(query.status());
  TRY(require_filter(scope_of(request), name, group));
  return [tenant = request.tenant, name, group](const persistence::store& store,
                                                domain::time_us now) {
    auto queue = queries::queue_named(store, tenant, name);
    if (!queue)
      return queue_not_found(name);
    const auto listed =
      queries::depth_of(store, now, *queue, group, {0, listed_max});
    queries::depth_totals totals;
    for (auto& partition : listed)
      totals.add(partition);
    if (listed.size() == listed_max)
      totals = queries::queue_view{store, now, *queue}.totals(group);
    return write_depth(
      *queue, group, actors::subscription_of(store, *queue, group.value_or("")),
      listed, totals);
  };
}

parsed<local_query> list_partitions(const request_context& request) {
  query_reader query{request.query};
  auto name = query.text("queue");
  auto page_request = read_list_request(request, query);
  if (page_request.limit == SIZE_MAX)
    page_request.limit = 100;
  TRY(query.status());
  TRY(require_filter(scope_of(request), name, std::nullopt));
  return [tenant = request.tenant, scope = scope_of(request), name,
          page_request](const persistence::store& store, domain::time_us now) {
    std::vector<queue_record> queues;
    if (!name)
      queues = queues_in_scope(store, tenant, scope);
    else if (auto named = queries::queue_named(store, tenant, *name))
      queues.push_back(std::move(*named));
    else
      return queue_not_found(*name);
    std::vector<partition_backlog> backlogs;
    auto deeper = [](auto& a, auto& b) {
      return a.depth.pending > b.depth.pending;
    };
    for (auto& queue : queues)
      for (auto& partition : queries::depth_of(store, now, queue, std::nullopt))
        backlogs.push_back(
          {std::move(partition), queue.id, name ? "" : queue.name});
    std::stable_sort(backlogs.begin(), backlogs.end(), deeper);
    auto walked = backlogs.size();
    // Most requests want only the deepest partitions, which come first.
    if (!page_request.selects())
      backlogs.resize(std::min(walked, page_request.limit));
    std::vector<list_element> elements;
    for (auto& partition : backlogs)
      // Partition names repeat across queues; ids are unique.
      elements.push_back(
        {partition.depth.name,
         [&] { return write_partition_backlog(store, now, partition); },
         std::to_string(partition.depth.partition)});
    auto page = page_request.selects()
                  ? page_of(std::move(elements), page_request)
                  : page_of(std::move(elements), {});
    if (!page)
      return render_error(page.reason());
    json_writer out{page->elements.size() + 256};
    out.begin_object()
      .raw("partitions", page->elements)
      .number("walked", walked);
    if (!page->next.empty())
      out.text("nextAfter", page->next);
    out.end_object();
    return http_response{200, out.take(), {}};
  };
}

local_query list_namespaces(const request_context& request) {
  return by_label(request, "namespaces", "namespace",
                  &queue_record::name_space);
}

local_query list_tasks(const request_context& request) {
  return by_label(request, "tasks", "task", &queue_record::task);
}

/// The rate over the previous minute and the elapsed part of the current one.
std::string rate_of(const gathered_history& recent, metric counter) {
  uint64_t count = 0;
  for (auto& [bucket, series] : recent.buckets)
    for (auto& [key, row] : series)
      count += row[counter];
  auto since = minute_to_time(recent.window.first_minute());
  auto seconds = static_cast<double>(recent.window.to - since) / 1e6;
  return fmt::format("{:.2f}", static_cast<double>(count) / seconds);
}

http_response write_overview(const persistence::store& store,
                             domain::time_us now, const domain::uuid& tenant,
                             const gathered_history& recent) {
  queries::depth_totals totals;
  uint64_t queues = 0, dead_letters = 0;
  int64_t lag = 0;
  std::set<std::string> namespaces, tasks;
  for (auto& queue : queries::queues_of(store, tenant)) {
    ++queues;
    namespaces.insert(queue.name_space);
    tasks.insert(queue.task);
    dead_letters += queries::count_dead_letters(store, queue.id);
    const queries::queue_view view{store, now, queue};
    totals.add(view.totals());
    for (auto& [group, subscription] :
         actors::or_default_reader(view.readers()))
      lag = std::max(lag, view.backlog(group).lag_us / domain::second_us);
  }
  json_writer out{512};
  out.begin_object()
    .number("queues", queues)
    .number("partitions", totals.partitions)
    .number("namespaces", namespaces.size())
    .number("tasks", tasks.size())
    .key("messages")
    .begin_object()
    .number("total", totals.retained)
    .number("pending", totals.ready())
    .number("processing", totals.processing)
    .number("completed", totals.retained - totals.pending)
    .number("failed", 0)
    .number("deadLetter", dead_letters)
    .end_object()
    .key("lag")
    .begin_object()
    .number("messages", totals.pending)
    .number("seconds", static_cast<uint64_t>(lag))
    .end_object()
    .key("throughput")
    .begin_object()
    .raw("ingestedPerSecond", rate_of(recent, metric::push_messages))
    .raw("processedPerSecond", rate_of(recent, metric::ack_success))
    .end_object()
    .time("timestamp", now);
  write_approximate(out, totals.approximate).end_object();
  return {200, out.take(), {}};
}

parsed<node_task> show_overview(const request_context& request) {
  time_window window{request.now - 60 * domain::second_us, request.now, 1};
  history_request history_query;
  history_query.tenant = request.tenant;
  return node_task{
    [=](const node_services& services, const response_callback& respond) {
      gather_history(services, window, history_query,
                     [=](const gathered_history& history) {
                       auto store = services.store_of(history_query.tenant);
                       services.read([=] {
                         respond(write_overview(*store, window.to,
                                                history_query.tenant, history));
                       });
                     });
    }};
}

constexpr std::string_view depth_schemas = R"(
Depth = {
  queue: text
  group: text | null
  pending: int
  processing: int
  ready: int "pending messages that are not leased"
  partitionsPending: int
  partitionsReady: int
  conflation: bool
  effectivePending: int
  effectiveReady: int
  unread: int
  filtered?: bool
  where?: text
  approximate?: bool "a filter was not applied to every message: counts may be too high"
  partitions: [{partition: text, pending: int, processing: int, ready: int,
    approximate?: bool}] "one element per listed partition"
}
LabelSums = {queues: int "the number of queues", partitions: int,
  messages: {total: int "the number of retained messages", pending: int},
  namespace?: text, task?: text, approximate?: bool}
)";

constexpr route depth_routes[] = {
  {"GET",
   "/api/v1/resources/queues/:queue/depth",
   access_level::read_only,
   scope_rule::handler,
   handler<&queue_depth>,
   {.id = "getDepth",
    .summary = "Returns the backlog of a queue",
    .query =
      R"({group?: text "defaults to the slowest consumer group of each partition"})",
    .responses = "200: Depth"}},
  {"GET",
   "/api/v1/resources/partitions",
   access_level::read_only,
   scope_rule::handler,
   handler<&list_partitions>,
   {.id = "listPartitions",
    .summary = "Lists the partitions with the most pending messages",
    .query = R"({queue?: text "selects only this queue"})",
    .shared_query = list_parameters_doc,
    .responses = R"(200: {
     partitions: [{partition: text, id: digits "the partition's id",
       pending: int, processing: int, lagSeconds: int | null,
       approximate?: bool, queue?: text "without the queue parameter"} |
       Projection] "one element per listed partition"
     walked: int "number of partitions scanned"
     nextAfter?: text | null})"}},
  {"GET",
   "/api/v1/resources/namespaces",
   access_level::read_only,
   scope_rule::handler,
   handler<&list_namespaces>,
   {.id = "listNamespaces",
    .summary = "Returns totals by namespace",
    .responses = "200: {namespaces: [LabelSums]}"}},
  {"GET",
   "/api/v1/resources/tasks",
   access_level::read_only,
   scope_rule::handler,
   handler<&list_tasks>,
   {.id = "listTasks",
    .summary = "Returns totals by task",
    .responses = "200: {tasks: [LabelSums]}"}},
  {"GET",
   "/api/v1/resources/overview",
   access_level::read_only,
   scope_rule::denied,
   handler<&show_overview>,
   {.id = "getOverview",
    .summary = "Returns totals over all queues",
    .responses = R"(200: {
     queues: int "the number of queues"
     partitions: int
     namespaces: int "the number of namespace labels"
     tasks: int "the number of task labels"
     messages: {total: int "the number of retained messages", pending: int,
       processing: int, completed: int, failed: int "always 0",
       deadLetter: int}
     lag: {messages: int "unconsumed messages",
       seconds: int "age of the oldest unconsumed message"} "the consumers'
       backlog"
     throughput: {ingestedPerSecond: number | null, processedPerSecond: number | null}
     timestamp: time "when the totals were read"
     approximate?: bool})"}},
};

} // namespace

resource depth_resource() {
  return {depth_routes, depth_schemas};
}

} // namespace queen::net
