// Lists consumer groups, their positions and their lag.

#include "actors/flow/flow_holds.hpp"
#include "actors/query/explanation.hpp"
#include "actors/query/queue_view.hpp"
#include "config/json/json_writer.hpp"
#include "net/api/approximate.hpp"
#include "net/api/groups/gather_holds.hpp"
#include "net/api/list_page.hpp"
#include "net/api/messages/pop.hpp"
#include "net/api/route.hpp"
#include "net/api/scope.hpp"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <set>

#include <fmt/format.h>

namespace queen::net {

namespace {

namespace queries = actors::queries;
using queries::position;

constexpr int64_t lagging_after_s = 300;
constexpr size_t lagging_max = 1000;

std::string_view state_name(const queries::group_backlog& backlog) {
  if (backlog.lag_us / domain::second_us > lagging_after_s)
    return "Lagging";
  return backlog.has_acked || backlog.cursors == 0 ? "Stable" : "Dead";
}

/// Whether partitions that the group had read have been removed since.
bool has_removed_cursors(const persistence::store& store,
                         domain::queue_id queue, const std::string& group) {
  return store.get(domain::key::cursor(queue, group, domain::no_partition))
    .has_value();
}

void write_subscription(
  json_writer& out, const std::optional<domain::group_record>& subscription) {
  using domain::subscription_mode;
  constexpr std::string_view year_1970 = "\"1970-01-01T00:00:00.000000Z\"";
  bool only_new =
    subscription && subscription->mode == subscription_mode::from_new;
  out.text("subscriptionMode", only_new ? "new" : "all")
    .key("subscriptionTimestamp");
  if (!subscription || subscription->mode == subscription_mode::all)
    out.raw(year_1970);
  else
    out.time(only_new ? subscription->created_at : subscription->from);
  out.time("subscriptionCreatedAt",
           subscription ? subscription->created_at : 0);
}

/// Writes nothing for a group without a filter.
void write_filter(json_writer& out,
                  const std::optional<domain::group_record>& subscription) {
  if (subscription && !subscription->where.empty())
    out.boolean("filtered", true).text("where", subscription->where);
}

/// Writes nothing for a group that is not paused.
void write_paused(json_writer& out,
                  const std::optional<domain::group_record>& subscription) {
  if (subscription && subscription->paused)
    out.boolean("paused", true);
}

/// Leaves the object open.
void begin_group(json_writer& out, const std::string& queue,
                 const std::string& name,
                 const std::optional<domain::group_record>& subscription,
                 const queries::group_backlog& summary) {
  out.begin_object()
    .text("name", name)
    .text("queueName", queue)
    .key("topics")
    .begin_array()
    .text(queue)
    .end_array()
    .text("kind", "queen")
    .text("state", state_name(summary))
    .number("totalLag", summary.lag)
    .number("maxTimeLag",
            static_cast<uint64_t>(summary.lag_us / domain::second_us))
    .number("partitionsWithLag", summary.behind)
    .number("partitionCursors", summary.cursors)
    .number("members", summary.cursors)
    .boolean("conflation", subscription && subscription->conflation);
  write_subscription(out, subscription);
  out.null("lastSeenAt");
  write_filter(out, subscription);
  write_paused(out, subscription);
  write_approximate(out, summary.approximate);
  out.text("storage", "segments");
}

void write_group(json_writer& out, const persistence::store& store,
                 const queries::queue_view& view,
                 const domain::queue_record& queue, const std::string& name) {
  auto summary = view.backlog(name);
  summary.has_acked =
    summary.has_acked || has_removed_cursors(store, queue.id, name);
  begin_group(out, queue.name, name, view.subscription(name), summary);
  out.end_object();
}

std::string render_missing_source(const domain::group_record& subscription) {
  const auto selector = actors::parse_label_name(subscription.queue);
  json_writer out{512};
  begin_group(out, selector ? "" : subscription.queue, subscription.group,
              subscription, {});
  if (selector)
    out.text("namespace", selector->name_space).text("task", selector->task);
  return out.boolean("queueMissing", true).end_object().take();
}

/// Adds the subscriptions whose queue name or labels no queue has.
void add_missing_sources(const persistence::store& store,
                         const domain::uuid& tenant,
                         const domain::token_scope& scope,
                         std::vector<list_element>& elements) {
  std::set<std::string> sources;
  for (const auto& queue : queries::queues_of(store, tenant)) {
    sources.insert(queue.name);
    for (const auto& selector :
         actors::selectors_matching(actors::labels_of(queue)))
      sources.insert(actors::name_of(selector));
  }
  for (auto rows =
         domain::scan_prefix(store, domain::key::groups_from(tenant, ""));
       rows->valid(); rows->next()) {
    const auto stored = domain::stored_row<domain::group_record>(rows->value());
    if (sources.contains(stored.queue) || !scope.allows_queue(stored.queue) ||
        !scope.allows_group(stored.group))
      continue;
    // A page's cursor is JSON, so it cannot hold the first byte of a selector.
    const bool is_selector = actors::parse_label_name(stored.queue).has_value();
    elements.push_back({stored.group,
                        [stored] { return render_missing_source(stored); },
                        stored.queue.substr(is_selector ? 1 : 0)});
  }
}

struct group_on_queue {
  domain::queue_record queue;
  std::string group;
  std::optional<domain::group_record> subscription;
  /// Set if the group has a flow policy and the leader has reported on it.
  std::optional<actors::flow_holds> holds = std::nullopt;
};
using reader_ptr = std::shared_ptr<group_on_queue>;

/// Sets the `holds` of the readers, then responds with the result of `render`.
/// The leader is asked only about readers that have a policy.
void respond_with_holds(const node_services& services,
                        const persistence::store& store,
                        const domain::uuid& tenant,
                        std::vector<reader_ptr> readers,
                        std::function<http_response()> render,
                        const response_callback& respond) {
  std::erase_if(readers, [&](const reader_ptr& reader) {
    return !store.get(domain::key::flow(reader->queue.id, reader->group));
  });
  std::vector<policy_owner> owners;
  owners.reserve(readers.size());
  for (auto& reader : readers)
    owners.push_back({reader->queue.name, reader->group});
  auto on_holds = [readers = std::move(readers), render = std::move(render),
                   respond](const gathered_holds& holds) {
    for (auto& reader : readers)
      if (auto view = holds.find({reader->queue.name, reader->group});
          view != holds.end())
        reader->holds.emplace(view->second);
    respond(render());
  };
  gather_holds(services, tenant, std::move(owners), std::move(on_holds));
}

/// Writes why the partition's messages are held back, and which worker has
/// them.
void write_holder(json_writer& out, const persistence::store& store,
                  domain::time_us now, const group_on_queue& reader,
                  const position& progress) {
  auto hold =
    queries::hold_of(store, now, reader.queue, reader.subscription, progress);
  if (hold && reader.holds)
    reader.holds->apply(*hold);
  bool redelivered = progress.cursor.cursor < progress.cursor.seen_below;
  out.text_or_null("state", hold ? hold_name(hold->reason) : "")
    .time("until", hold ? hold->until : 0)
    .number("attempts", redelivered ? progress.cursor.redeliveries : 0)
    .text_or_null("lastError", progress.cursor.last_error)
    .text_or_null("worker", progress.leased ? progress.cursor.worker : "");
  if (progress.cursor.retries != 0)
    out.number("retryCount", progress.cursor.retries);
  write_approximate(out, progress.approximate);
}

void write_position(json_writer& out, const persistence::store& store,
                    domain::time_us now, const group_on_queue& reader,
                    const position& progress) {
  auto lag = queries::lag_us(store, now, reader.queue.id, progress);
  out.begin_object()
    .text("partition", progress.name)
    .number("offsetLag", progress.pending())
    .number("timeLagSeconds", static_cast<uint64_t>(lag / domain::second_us))
    .boolean("leaseActive", progress.leased)
    .key("workerId");
  if (progress.leased)
    out.id(progress.cursor.lease_id);
  else
    out.null();
  out.number("totalConsumed", progress.has_cursor ? progress.cursor.cursor : 0);
  write_holder(out, store, now, reader, progress);
  out.end_object();
}

struct lagging_partition {
  reader_ptr reader;
  position progress;
  int64_t lag_us = 0;
};

std::vector<lagging_partition> most_lagging(const persistence::store& store,
                                            domain::time_us now,
                                            const domain::uuid& tenant,
                                            const domain::token_scope& scope,
                                            int64_t min_lag_us) {
  std::vector<lagging_partition> out;
  auto lags_more = [](auto& a, auto& b) { return a.lag_us > b.lag_us; };
  auto horizon = min_lag_us == 0 ? INT64_MAX : now - min_lag_us;
  for (auto& queue : queues_in_scope(store, tenant, scope)) {
    const queries::queue_view view{store, now, queue};
    for (auto& [group, subscription] : view.readers()) {
      if (!scope.allows_group(group))
        continue;
      auto reader = std::make_shared<group_on_queue>(
        group_on_queue{queue, group, subscription});
      view.each_pending(group, horizon, [&](const position& progress) {
        auto lag = queries::lag_us(store, now, queue.id, progress);
        if (progress.pending() == 0 || lag < min_lag_us)
          return;
        // A min-heap on lag, so the partition to evict is on top.
        out.push_back({reader, progress, lag});
        std::push_heap(out.begin(), out.end(), lags_more);
        if (out.size() <= lagging_max)
          return;
        std::pop_heap(out.begin(), out.end(), lags_more);
        out.pop_back();
        horizon = now - out.front().lag_us - 1;
      });
    }
  }
  std::sort_heap(out.begin(), out.end(), lags_more);
  return out;
}

parsed<local_query> list_groups(const request_context& request) {
  query_reader in{request.query};
  auto page_request = read_list_request(request, in);
  const bool with_missing = in.boolean("missingQueues").value_or(false);
  TRY(in.status());
  return [tenant = request.tenant, scope = scope_of(request), with_missing,
          page_request](const persistence::store& store, domain::time_us now) {
    std::vector<list_element> elements;
    const auto queues = queues_in_scope(store, tenant, scope);
    for (auto& queue : queues) {
      const auto view =
        std::make_shared<queries::queue_view>(store, now, queue);
      for (auto& group : view->readers()) {
        if (!scope.allows_group(group.first))
          continue;
        auto write = [&store, &queue, &name = group.first, view] {
          json_writer element{512};
          write_group(element, store, *view, queue, name);
          return element.take();
        };
        elements.push_back({group.first, std::move(write), queue.name});
      }
    }
    if (with_missing)
      add_missing_sources(store, tenant, scope, elements);
    auto page = page_of(std::move(elements), page_request);
    if (!page)
      return render_error(page.reason());
    http_response out{200, std::move(page->elements), {}};
    if (!page->next.empty())
      out.headers.emplace_back("Queen-Next-After", std::move(page->next));
    return out;
  };
}

/// Which partitions a group's detail lists, in each queue.
struct position_filter {
  std::optional<std::string> partition;
  std::string search; // in lower case
  size_t limit = SIZE_MAX;
};

/// Returns false if the limit has left partitions out.
bool each_listed(const persistence::store& store, domain::time_us now,
                 const group_on_queue& reader, const position_filter& filter,
                 const queries::position_visitor& visit) {
  auto queue = reader.queue.id;
  auto prefix = domain::key::partitions_of(queue);
  if (filter.partition)
    prefix = domain::key::partition(
      queue, domain::read_row<uint64_t>(
               store, domain::key::partition_by_name(queue, *filter.partition))
               .value_or(domain::no_partition));
  queries::position_reader positions{store, now, reader.queue, reader.group,
                                     reader.subscription};
  size_t listed = 0;
  for (auto rows = domain::scan_prefix(store, prefix); rows->valid();
       rows->next()) {
    const auto row = domain::stored_row<domain::partition_row>(rows->value());
    if (absl::AsciiStrToLower(row.name).find(filter.search) ==
        std::string::npos)
      continue;
    domain::partition_id partition = 0;
    domain::require_key(
      domain::key::parse_partition(rows->key(), queue, partition));
    const auto progress = positions.at(partition, row);
    if (!progress.has_cursor && progress.pending() == 0)
      continue;
    if (listed++ == filter.limit)
      return false;
    visit(progress);
  }
  return true;
}

/// Writes nothing for a queue in which the group has never had a position.
void write_positions(json_writer& out, const persistence::store& store,
                     domain::time_us now, const group_on_queue& reader,
                     const position_filter& filter) {
  auto& subscription = reader.subscription;
  bool started = false;
  auto start = [&] {
    if (std::exchange(started, true))
      return;
    out.name(reader.queue.name)
      .begin_object()
      .text("kind", "queen")
      .boolean("conflation", subscription && subscription->conflation);
    out.null("lastSeenAt");
    write_filter(out, subscription);
    write_paused(out, subscription);
    out.key("partitions").begin_array();
  };
  if (has_removed_cursors(store, reader.queue.id, reader.group))
    start();
  const bool complete =
    each_listed(store, now, reader, filter, [&](const position& progress) {
      start();
      write_position(out, store, now, reader, progress);
    });
  if (!started)
    return;
  out.end_array();
  if (!complete)
    out.boolean("truncated", true);
  out.end_object();
}

std::vector<reader_ptr> readers_named(const persistence::store& store,
                                      const domain::uuid& tenant,
                                      const domain::token_scope& scope,
                                      const std::string& name) {
  std::vector<reader_ptr> out;
  for (auto& queue : queues_in_scope(store, tenant, scope)) {
    auto groups = actors::readers_of(store, queue);
    if (auto group = groups.find(name); group != groups.end())
      out.push_back(std::make_shared<group_on_queue>(
        group_on_queue{queue, name, group->second}));
  }
  return out;
}

parsed<node_task> describe_group(const request_context& request,
                                 const limits& bounds) {
  auto& name = request.path.at(0);
  TRY(check_path_name("group", name, bounds));
  TRY(require_group(scope_of(request), name));
  query_reader in{request.query};
  position_filter filter{in.text("partition"),
                         absl::AsciiStrToLower(in.text("q").value_or(""))};
  if (const auto limit =
        in.integer("limit", accepted_min(request, 1), INT64_MAX))
    filter.limit = static_cast<size_t>(std::max<int64_t>(*limit, 1));
  TRY(in.status());
  return [tenant = request.tenant, scope = scope_of(request), now = request.now,
          name, filter](const node_services& services,
                        const response_callback& respond) {
    services.read([=, &services, store = services.store_of(tenant)] {
      auto readers = readers_named(*store, tenant, scope, name);
      auto render = [store, now, readers, filter] {
        json_writer out{4096};
        out.begin_object();
        for (auto& reader : readers)
          write_positions(out, *store, now, *reader, filter);
        return http_response{200, out.end_object().take(), {}};
      };
      respond_with_holds(services, *store, tenant, readers, render, respond);
    });
  };
}

void write_lagging(json_writer& out, const persistence::store& store,
                   domain::time_us now, const lagging_partition& lagging) {
  const auto& progress = lagging.progress;
  out.begin_object()
    .text("consumer_group", lagging.reader->group)
    .text("queue_name", lagging.reader->queue.name)
    .text("partition_name", progress.name)
    .digits("partition_id", progress.partition)
    .id_or_null("worker_id",
                progress.leased ? progress.cursor.lease_id : domain::uuid{})
    .number("offset_lag", progress.pending())
    .number("time_lag_seconds",
            static_cast<uint64_t>(lagging.lag_us / domain::second_us))
    .raw("lag_hours",
         fmt::format("{:.2f}", static_cast<double>(lagging.lag_us) /
                                 (3600. * domain::second_us)))
    .time("oldest_unconsumed_at", now - lagging.lag_us);
  write_holder(out, store, now, *lagging.reader, progress);
  out.end_object();
}

/// Each reader once, in the order of its first partition.
std::vector<reader_ptr>
distinct_readers(const std::vector<lagging_partition>& partitions) {
  std::vector<reader_ptr> out;
  std::set<reader_ptr> seen;
  for (auto& partition : partitions)
    if (seen.insert(partition.reader).second)
      out.push_back(partition.reader);
  return out;
}

parsed<node_task> list_lagging(const request_context& request) {
  query_reader query{request.query};
  auto min_lag_s =
    query.integer("minLagSeconds", 0, seconds_max).value_or(3600);
  TRY(query.status());
  return [tenant = request.tenant, scope = scope_of(request), now = request.now,
          min_lag_s](const node_services& services,
                     const response_callback& respond) {
    services.read([=, &services, store = services.store_of(tenant)] {
      auto listed =
        most_lagging(*store, now, tenant, scope, min_lag_s * domain::second_us);
      auto readers = distinct_readers(listed);
      auto render = [store, now, partitions = std::move(listed)] {
        json_writer out{4096};
        out.begin_array();
        for (auto& partition : partitions)
          write_lagging(out, *store, now, partition);
        return http_response{200, out.end_array().take(), {}};
      };
      respond_with_holds(services, *store, tenant, std::move(readers),
                         std::move(render), respond);
    });
  };
}

constexpr std::string_view groups_schemas = R"(
GroupRow = {
  name: text "the consumer group's name"
  queueName: text
  topics: [text]
  kind: text "always queen"
  state: 'Stable' | 'Lagging' | 'Dead' "Lagging if over 300 seconds behind;
    Dead if it has never acked"
  totalLag: int "unconsumed messages, including those in partitions that the group has never read"
  approximate?: bool "a filter was not applied to every message: counts may be too high"
  maxTimeLag: int "age of the oldest unconsumed message, in seconds"
  partitionsWithLag: int
  partitionCursors: int
  members: int "alias of partitionCursors"
  conflation: bool
  filtered?: bool
  where?: text
  paused?: bool
  subscriptionMode: 'new' | 'all'
  subscriptionTimestamp: time
  subscriptionCreatedAt: time | null
  lastSeenAt: null "always null"
  storage: text
  queueMissing?: bool "no queue has the name or the labels that the group subscribes to"
  namespace?: text "with queueMissing, for a subscription by labels, whose queueName is empty"
  task?: text "with queueMissing, for a subscription by labels"
}
GroupInQueue = {
  kind: text "always queen"
  conflation: bool
  filtered?: bool
  where?: text
  paused?: bool
  lastSeenAt: null "always null"
  truncated?: bool "the limit has left partitions out"
  partitions: [{
    partition: text
    offsetLag: int
    timeLagSeconds: int
    leaseActive: bool
    workerId: uuid | null "the live lease"
    totalConsumed: int
    state?: text | null
    until?: time | null
    attempts?: int | null
    retryCount?: int "spent retries, if any; `retry` acks and expired leases spend none"
    lastError?: text | null
    worker?: text | null
    approximate?: bool
  }] "one element per listed partition"
}
LaggingPartition = {
  consumer_group: text
  queue_name: text
  partition_name: text
  partition_id: digits
  worker_id: uuid | null "the live lease's id"
  offset_lag: int
  time_lag_seconds: int
  lag_hours: number
  oldest_unconsumed_at: time
  state?: text | null
  until?: time | null
  attempts?: int | null
  retryCount?: int
  lastError?: text | null
  worker?: text | null
  approximate?: bool
}
)";

constexpr route groups_routes[] = {
  {"GET",
   "/api/v1/consumer-groups",
   access_level::read_only,
   scope_rule::handler,
   handler<&list_groups>,
   {.id = "listGroups",
    .summary = "Lists consumer groups, one row per group and queue",
    .query =
      R"({missingQueues?: bool "also lists subscriptions to queues that do not exist"})",
    .shared_query = list_parameters_doc,
    .responses = "200: [GroupRow | Projection]",
    .current_header = true}},
  {"GET",
   "/api/v1/consumer-groups/lagging",
   access_level::read_only,
   scope_rule::handler,
   handler<&list_lagging>,
   {.id = "listLagging",
    .summary = "Lists the partitions with the highest lag",
    .query = "{minLagSeconds?: int}",
    .responses = "200: [LaggingPartition]"}},
  {"GET",
   "/api/v1/consumer-groups/:group",
   access_level::read_only,
   scope_rule::handler,
   handler<&describe_group>,
   {.id = "getGroup",
    .summary = "Returns a consumer group's position in each partition, by "
               "queue",
    .query = R"({
       partition?: text "only the partition with this name"
       q?: text "only partitions whose names contain this text, in any case"
       limit?: 1.. "the most partitions to list for each queue"})",
    .responses = "200: {*: GroupInQueue}"}},
};

} // namespace

resource groups_resource() {
  return {groups_routes, groups_schemas};
}

} // namespace queen::net
