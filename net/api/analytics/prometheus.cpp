// GET /metrics/prometheus. Builds metric families from the node's counters on
// each scrape, and serializes them with prometheus-cpp.

#include "actors/node/node.hpp"
#include "net/api/analytics/actor_counts.hpp"

#include "net/api/names.hpp"
#include "net/api/peer_queries.hpp"
#include "net/api/route.hpp"
#include "net/api/routes.hpp"
#include "net/metrics/node_metrics.hpp"

#include <algorithm>

#include <prometheus/text_serializer.h>

namespace queen::net {

namespace {

using prometheus::ClientMetric;
using prometheus::MetricFamily;
using prometheus::MetricType;
using labels = std::vector<ClientMetric::Label>;
using views = std::vector<actors::raft_view>;

constexpr size_t deepest_queues = 1000;

class families {
public:
  /// Adds one sample. Samples of one family must be added consecutively.
  void counter(const char* name, const char* help, double value,
               labels label_values = {}) {
    add_metric(name, help, MetricType::Counter, std::move(label_values))
      .counter.value = value;
  }
  void gauge(const char* name, const char* help, double value,
             labels label_values = {}) {
    add_metric(name, help, MetricType::Gauge, std::move(label_values))
      .gauge.value = value;
  }
  /// `bounds` over `divisor` are the upper bounds of all buckets but the last.
  /// Unlike a factor of 1e-6, a division gives round numbers.
  template <class Bounds, class Counts>
  void histogram(const char* name, const char* help, const Bounds& bounds,
                 const Counts& counts, double divisor, double sum,
                 labels label_values = {}) {
    auto& buckets =
      add_metric(name, help, MetricType::Histogram, std::move(label_values))
        .histogram;
    uint64_t cumulative = 0;
    for (size_t i = 0; i < counts.size(); ++i) {
      cumulative += counts[i];
      auto bound = i < bounds.size() ? static_cast<double>(bounds[i]) / divisor
                                     : std::numeric_limits<double>::infinity();
      buckets.bucket.push_back({cumulative, bound});
    }
    buckets.sample_count = cumulative;
    buckets.sample_sum = sum;
  }
  std::string text() const {
    return prometheus::TextSerializer{}.Serialize(families_);
  }

private:
  ClientMetric& add_metric(const char* name, const char* help, MetricType type,
                           labels label_values) {
    if (families_.empty() || families_.back().name != name)
      families_.push_back({name, help, type, {}});
    auto& out = families_.back().metric.emplace_back();
    out.label = std::move(label_values);
    // Prometheus rejects the whole scrape for one label that is not UTF-8.
    for (auto& label : out.label)
      label.value = printable_name(label.value);
    return out;
  }

  std::vector<MetricFamily> families_;
};

/// The default tenant has no `tenant` label.
labels subject_labels(const domain::uuid& tenant, const char* kind,
                      const std::string& name) {
  labels out;
  if (tenant != domain::default_tenant())
    out.push_back({"tenant", to_string(tenant)});
  out.push_back({kind, name});
  return out;
}

labels usage_labels(const usage_key& key) {
  auto out = subject_labels(key.tenant, "queue", key.queue);
  if (!key.group.empty())
    out.push_back({"group", key.group});
  return out;
}

labels with_label(labels existing, std::string name, std::string value) {
  existing.push_back({std::move(name), std::move(value)});
  return existing;
}

double number(uint64_t value) {
  return static_cast<double>(value);
}

// -- queues and consumer groups, reported by their leader ---------------------

template <class Write>
void each_sampled(const node_metrics& metrics, bool groups, Write write) {
  for (auto& [group, scan] : metrics.backlog())
    if (!groups || scan->complete)
      for (auto& [key, row] : scan->rows)
        if (key.group.empty() != groups)
          write(key, row);
}

void add_groups(families& out, const node_metrics& metrics) {
  auto each = [&](auto write) { each_sampled(metrics, true, write); };
  each([&](auto& key, auto& row) {
    out.gauge(
      "queen_consumer_group_lag_seconds",
      "Age of the oldest message that the consumer group has not consumed",
      number(row[metric::group_lag_ms]) / 1000, usage_labels(key));
  });
  for (auto& [group, scan] : metrics.backlog())
    for (auto& [key, overdue_us] : scan->overdue_us)
      out.gauge(
        "queen_consumer_group_overdue_seconds",
        "Longest time for which an unconsumed message has been deliverable",
        static_cast<double>(overdue_us) / 1e6, usage_labels(key));
  for (auto& [group, scan] : metrics.backlog())
    for (auto& [key, failing_us] : scan->failing_us)
      out.gauge("queen_consumer_group_failing_seconds",
                "Time for which the group has retried jobs and completed none",
                static_cast<double>(failing_us) / 1e6, usage_labels(key));
  each([&](auto& key, auto& row) {
    out.gauge("queen_consumer_group_lag_messages",
              "Messages that the consumer group has not consumed",
              number(row[metric::group_lag]), usage_labels(key));
  });
  each([&](auto& key, auto& row) {
    out.gauge(
      "queen_consumer_group_partitions_behind",
      "Partitions with messages that the consumer group has not consumed",
      number(row[metric::group_behind]), usage_labels(key));
  });
  if (metrics.backlog().empty())
    return;
  bool complete = true;
  uint64_t cursors = 0;
  for (auto& [group, scan] : metrics.backlog()) {
    complete = complete && scan->complete;
    cursors += scan->cursors;
  }
  out.gauge("queen_consumer_group_lag_complete",
            "1 if the last backlog scan read every cursor", complete);
  out.gauge("queen_consumer_group_lag_cursors",
            "Cursors read by the last backlog scan", number(cursors));
  out.gauge("queen_backlog_scan_age_seconds",
            "Time since the metrics of queues and groups were measured",
            metrics.backlog_age_s());
}

void add_queues(families& out, const node_metrics& metrics) {
  std::vector<std::pair<uint64_t, const usage_key*>> deepest;
  each_sampled(metrics, false, [&](auto& key, auto& row) {
    out.gauge("queen_dlq_depth_by_queue", "Dead letters in the queue",
              number(row[metric::dead_letter_depth]), usage_labels(key));
    deepest.emplace_back(row[metric::pending] + row[metric::processing], &key);
  });
  for (auto& [group, scan] : metrics.backlog())
    for (auto& [key, failed_at] : scan->last_dead_letter_at)
      out.gauge("queen_dlq_last_failure_timestamp_seconds",
                "Unix time at which the queue's newest dead letter failed",
                static_cast<double>(failed_at) / 1e6, usage_labels(key));
  // Pops are counted per consumer group; sum them per queue.
  usage_map popped;
  for (auto& [key, row] : metrics.last_minute())
    if (row[metric::pop_messages] > 0 && !key.queue.empty())
      popped[{key.tenant, key.queue, {}}].add(row);
  for (auto& [key, row] : popped) {
    auto add = [&, queue_labels = usage_labels(key)](const char* stat,
                                                     uint64_t value) {
      out.gauge("queen_queue_pop_lag_milliseconds",
                "Time from push to pop, in the last minute", number(value),
                with_label(queue_labels, "stat", stat));
    };
    add("avg", row[metric::lag_ms] / row[metric::pop_messages]);
    add("max", row[metric::lag_max_ms]);
  }
  std::sort(deepest.begin(), deepest.end(), std::greater{});
  deepest.resize(std::min(deepest.size(), deepest_queues));
  for (auto& [messages, key] : deepest)
    out.gauge(
      "queen_queue_messages",
      "Messages not yet consumed by every group, for the 1,000 deepest queues",
      number(messages), usage_labels(*key));
  backlog_scan totals;
  for (auto& [group, scan] : metrics.backlog()) {
    totals.leases += scan->leases;
    totals.timer_lag_us = std::max(totals.timer_lag_us, scan->timer_lag_us);
  }
  if (metrics.backlog().empty())
    return;
  out.gauge("queen_leases", "Live leases", number(totals.leases));
  out.gauge("queen_timers_fire_lag_seconds", "Delay of the most overdue timer",
            static_cast<double>(totals.timer_lag_us) / 1e6);
}

void add_row_counts(families& out, const node_metrics& metrics) {
  if (metrics.counts().empty())
    return;
  row_counts totals;
  for (auto& [group, counts] : metrics.counts()) {
    totals.timers += counts.timers;
    totals.keys += counts.keys;
  }
  out.gauge("queen_timers_pending", "Timers that have not fired yet",
            number(totals.timers));
  out.gauge("queen_kv_rows",
            "Keys in the key/value store, including audit events and marks",
            number(totals.keys));
}

void add_unread(families& out, const node_metrics& metrics) {
  each_sampled(metrics, false, [&](auto& key, auto& row) {
    out.gauge("queen_queue_consumer_groups",
              "Consumer groups that read the queue",
              number(row[metric::groups]), usage_labels(key));
  });
  for (auto& [group, scan] : metrics.backlog())
    for (auto& [key, waited_us] : scan->unread_jobs_us)
      out.gauge("queen_queue_unread_jobs_seconds",
                "Time for which jobs have waited for the queue's first worker",
                static_cast<double>(waited_us) / 1e6, usage_labels(key));
  for (auto& [group, scan] : metrics.backlog())
    for (auto& [key, max_age_us] : scan->max_age_us)
      out.gauge("queen_queue_retention_seconds",
                "Age at which retention deletes even unconsumed messages",
                static_cast<double>(max_age_us) / 1e6, usage_labels(key));
  for (auto& [group, scan] : metrics.backlog())
    for (auto& [key, age_us] : scan->unread_us)
      out.gauge(
        "queen_queue_unread_seconds",
        "Age of the oldest message of a queue with retention and no group",
        static_cast<double>(age_us) / 1e6, usage_labels(key));
}

// Each node reports its own clients.
void add_consumption(families& out, const node_metrics& metrics) {
  for (auto& [key, row] : metrics.last_minute())
    if (row[metric::ack_success] > 0 && !key.group.empty())
      out.gauge("queen_consumer_group_acked_messages",
                "Messages that the group completed in the last minute, if any",
                number(row[metric::ack_success]), usage_labels(key));
  for (auto& [key, row] : metrics.last_minute())
    if (row[metric::fetch_messages] > 0 && !key.queue.empty())
      out.gauge("queen_queue_fetched_messages",
                "Messages read by offset in the last minute, if any",
                number(row[metric::fetch_messages]), usage_labels(key));
}

void add_queue_sizes(families& out, const node_metrics& metrics) {
  for (auto& [group, scan] : metrics.backlog())
    for (auto& [key, size] : scan->sizes)
      if (size.stored_bytes)
        out.gauge("queen_queue_stored_bytes",
                  "Bytes that count towards the queue's maxStoredBytes",
                  number(*size.stored_bytes), usage_labels(key));
  for (auto& [group, scan] : metrics.backlog())
    for (auto& [key, size] : scan->sizes)
      out.gauge("queen_queue_max_stored_bytes",
                "Size at which the queue rejects pushes",
                number(size.max_stored_bytes), usage_labels(key));
}

void add_workflows(families& out, const node_metrics& metrics) {
  for (auto& [group, scan] : metrics.applications())
    for (auto& [tenant, workflow] : scan.workflows)
      for (auto [state, count] :
           {std::pair{"blocked", workflow.blocked.count},
            {"stalled", workflow.stalled.count},
            {"lost_timer", workflow.lost_timer.count},
            {"unknown_signal", workflow.unknown_signal.count},
            {"failed", workflow.failed.count},
            {"retrying", workflow.retrying.count},
            {"parked", workflow.parked.count},
            {"skipped_schedule", uint64_t{workflow.skipped_schedules.size()}},
            {"lost_schedule", uint64_t{workflow.lost_schedules.size()}},
            {"overdue", workflow.overdue.count},
            {"unsupported", workflow.unsupported.count}})
        out.gauge(
          "queen_workflow_runs",
          "Runs that need attention, by state: blocked, stalled, lost_timer, "
          "unknown_signal, retrying, parked, overdue, unsupported, or failed "
          "within 24 hours; skipped_schedule and lost_schedule count schedules",
          number(count),
          with_label(subject_labels(tenant, "workflow", workflow.name), "state",
                     state));
}

void add_outboxes(families& out, const node_metrics& metrics) {
  auto each = [&](auto write) {
    for (auto& [group, scan] : metrics.applications())
      for (auto& [tenant, outbox] : scan.outboxes)
        write(outbox, subject_labels(tenant, "outbox", outbox.name));
  };
  each([&](auto& outbox, const labels& names) {
    out.gauge("queen_outbox_status_age_seconds",
              "Time since a relay of the outbox last reported",
              static_cast<double>(outbox.status_age_us) / 1e6, names);
  });
  each([&](auto& outbox, const labels& names) {
    out.gauge("queen_outbox_database_up",
              "1 if the relay could read the database when it last reported",
              outbox.oldest_row_age_us.has_value(), names);
  });
  each([&](auto& outbox, const labels& names) {
    if (outbox.oldest_row_age_us)
      out.gauge("queen_outbox_oldest_row_age_seconds",
                "Age of the oldest unpublished row",
                static_cast<double>(*outbox.oldest_row_age_us) / 1e6, names);
  });
  each([&](auto& outbox, const labels& names) {
    if (outbox.oldest_row_age_us)
      out.gauge("queen_outbox_rejected_rows",
                "Rows that were rejected and not published",
                number(outbox.rejected_rows), names);
  });
}

// A tenant belongs to one Raft group, so no series appears twice.
void add_limit_counters(families& out, const actors::node& node) {
  using actors::group_status;
  auto each = [&](actors::queue_counters group_status::*counters, auto write) {
    for (uint32_t g = 0; g < node.groups(); ++g)
      for (auto& [name, value] : (node.status(g).*counters).read())
        write(usage_labels({name.tenant, name.queue, name.group}),
              number(value));
  };
  each(&group_status::queue_full, [&](labels names, double requests) {
    out.counter("queen_queue_full_total",
                "Requests and timers that a full queue has rejected", requests,
                std::move(names));
  });
  auto add_throttled = [&](auto counters, const char* limit) {
    each(counters, [&](labels names, double microseconds) {
      out.counter("queen_consumer_group_throttled_seconds_total",
                  "Time in which a flow limit held back a waiting pop",
                  microseconds / 1e6,
                  with_label(std::move(names), "limit", limit));
    });
  };
  add_throttled(&group_status::rate_throttled_us, "rate");
  add_throttled(&group_status::concurrency_throttled_us, "concurrency");
}

// -- client requests ----------------------------------------------------------

void add_http(families& out, const node_services& services) {
  auto counts = services.metrics.requests().http();
  auto pattern = [](uint16_t route) {
    return route < routes().size() ? std::string{routes()[route].pattern}
                                   : std::string{"other"};
  };
  auto method = [](uint16_t route) {
    return route < routes().size() ? std::string{routes()[route].method}
                                   : std::string{"any"};
  };
  for (auto& [response, count] : counts.responses())
    out.counter("queen_http_requests_total", "Completed HTTP requests",
                number(count),
                {{"route", pattern(response.route)},
                 {"method", method(response.route)},
                 {"code", std::to_string(response.status)}});
  // Several methods may have one path.
  std::map<std::string, http_counts::durations> times;
  for (auto& [route, histogram] : counts.times()) {
    auto& sum = times[pattern(route)];
    for (size_t i = 0; i < histogram.counts.size(); ++i)
      sum.counts[i] += histogram.counts[i];
    sum.sum_us += histogram.sum_us;
  }
  for (auto& [route, histogram] : times)
    out.histogram(
      "queen_http_request_duration_seconds",
      "Time from request to response, including the wait of long polls",
      http_counts::bucket_bounds_us, histogram.counts, 1e6,
      number(histogram.sum_us) / 1e6, {{"route", route}});
  out.gauge("queen_http_connections", "Open client connections",
            number(services.metrics.server_totals().connections_open));
  auto load = services.load();
  out.gauge("queen_http_parked_pops", "Pops waiting for messages",
            number(load.parked));
  out.counter(
    "queen_raft_admit_total",
    "Requests delayed or rejected because too many bytes were in flight",
    number(load.held), {{"outcome", "waited"}});
  out.counter("queen_raft_admit_total", "", number(load.rejected),
              {{"outcome", "refused"}});
}

void add_votes(families& out, const actors::node& node) {
  auto& kinds = actors::participant_names;
  for (size_t kind = 0; kind < kinds.size(); ++kind)
    for (bool yes : {true, false}) {
      uint64_t sum = 0;
      for (uint32_t group = 0; group < node.groups(); ++group)
        sum += node.status(group).votes.get(kind, yes);
      out.counter(
        "queen_votes_total", "Votes cast by transaction participants",
        number(sum),
        {{"kind", std::string{kinds[kind]}}, {"vote", yes ? "yes" : "no"}});
    }
}

void add_work(families& out, const node_services& services) {
  auto& metrics = services.metrics;
  for (auto& [verdict, count] : metrics.requests().verdicts())
    out.counter("queen_transactions_total", "Transactions by outcome",
                number(count), {{"verdict", verdict}});
  add_votes(out, services.node);
  auto totals = metrics.requests().totals();
  const char* help = "Messages that clients pushed, popped and acked";
  for (auto [op, id] : {std::pair{"push", metric::push_messages},
                        {"pop", metric::pop_messages},
                        {"ack", metric::ack_success}})
    out.counter("queen_messages_total", help, number(totals[id]), {{"op", op}});
  for (auto [kind, name] : {std::pair{"kv", "queen_kv_operations_total"},
                            {"lock", "queen_lock_operations_total"}})
    for (auto& [key, count] : metrics.requests().operations())
      if (key[0] == kind)
        out.counter(
          name, "Committed operations by result", number(count),
          {{"op", std::string{key[1]}}, {"result", std::string{key[2]}}});
}

// -- log, Raft and host -------------------------------------------------------

template <size_t N>
std::array<uint64_t, N>
loaded(const std::array<std::atomic<uint64_t>, N>& counters) {
  std::array<uint64_t, N> out{};
  for (size_t i = 0; i < N; ++i)
    out[i] = counters[i].load(std::memory_order_relaxed);
  return out;
}

void add_log(families& out, const actors::log_writer_stats& log) {
  out.counter("queen_log_entries_total", "Records written to the log",
              number(log.records.load()));
  out.histogram("queen_log_fsync_duration_seconds",
                "Duration of one log write including its fsync",
                actors::sync_us_bounds, loaded(log.sync_us.counts), 1e6,
                number(log.sync_us.sum.load()) / 1e6);
  out.histogram("queen_log_fsync_entries", "Log records per fsync",
                actors::sync_records_bounds, loaded(log.sync_records.counts), 1,
                number(log.sync_records.sum.load()));
  out.gauge("queen_log_bytes", "Size of the log files",
            number(log.bytes.load()));
}

const char* role_label(const actors::raft_view& view) {
  if (view.leader == view.self)
    return "leader";
  auto self_entry = view.members.find(view.self);
  if (self_entry != view.members.end() && !self_entry->second.voter)
    return "learner";
  return view.leader == 0 ? "candidate" : "follower";
}

void add_raft(families& out, const node_services& services,
              const views& groups) {
  using index = raft::index_t actors::raft_view::*;
  constexpr std::array<std::pair<const char*, index>, 4> kinds{{
    {"log", &actors::raft_view::last},
    {"committed", &actors::raft_view::committed},
    {"applied", &actors::raft_view::applied},
    {"durable", &actors::raft_view::durable},
  }};
  for (auto& [kind, field] : kinds) {
    uint64_t sum = 0;
    for (auto& view : groups)
      sum += view.*field;
    out.gauge("queen_raft_index", "Log indexes, summed over all Raft groups",
              number(sum), {{"kind", kind}});
  }
  for (auto& view : groups)
    out.gauge(
      "queen_raft_role", "1 for this node's role in the Raft group", 1,
      {{"group", std::to_string(view.group)}, {"role", role_label(view)}});
  for (auto& view : groups)
    out.gauge("queen_raft_term", "Current term of the Raft group",
              number(view.term), {{"group", std::to_string(view.group)}});
  for (auto& view : groups)
    for (auto& [kind, field] : kinds)
      out.gauge("queen_raft_group_index", "Log indexes of the Raft group",
                number(view.*field),
                {{"group", std::to_string(view.group)}, {"kind", kind}});
  for (uint32_t g = 0; g < services.node.groups(); ++g)
    out.gauge("queen_cluster_clock_offset_seconds",
              "Cluster clock minus the median wall clock of the voters",
              static_cast<double>(services.node.status(g).clock.offset_us()) /
                1e6,
              {{"group", std::to_string(g)}});
  const auto& storage = services.metrics.maintenance().storage;
  out.gauge("queen_corrupt_data_folders",
            "Directories of corrupt data that repairs have quarantined",
            number(storage.quarantines.load()));
  out.counter("queen_store_compaction_failures_total",
              "Compactions that failed for lack of disk space",
              number(storage.failed_compactions.load()));
  out.gauge(
    "queen_disk_used_ratio",
    "Used share of the data disk's bytes or inodes, whichever is greater",
    storage.used_percent.load() / 100.0);
  out.gauge("queen_raft_storage_full",
            "1 if writes that add data are rejected with status 507",
            services.node.status(0).storage_full.load());
  out.gauge(
    "queen_raft_disk_slow",
    "1 if the log's syncs are so slow that the node gives up its leaderships",
    services.node.log_stats().monitor.is_slow(services.env.steady_us()));
  auto& traffic = services.metrics.traffic();
  for (size_t i = 0; i < channel_names.size(); ++i)
    for (auto [direction, counts] :
         {std::pair{"sent", &traffic.sent}, {"received", &traffic.received}})
      out.counter(
        "queen_raft_traffic_bytes_total", "Bytes exchanged with other nodes",
        number((*counts)[i].load()),
        {{"channel", std::string{channel_names[i]}}, {"direction", direction}});
}

void add_actors(families& out, const actor_counts& counts) {
  for (auto& [kind, count] : counts.live)
    out.gauge("queen_actors", "Live actors", number(count), {{"kind", kind}});
  if (!counts.live.empty())
    out.counter(
      "queen_actor_restarts_total",
      "Restarts of a Raft group's loaded actors after an actor failed",
      number(counts.restarts), {{"kind", "tenant-group"}});
  for (auto& [kind, count] : counts.mailbox_messages)
    out.gauge("queen_mailbox_messages",
              "Messages in the mailboxes of the node's core actors",
              number(count), {{"kind", kind}});
}

void add_archive(families& out, const actors::archive_status& status) {
  out.gauge("queen_archive_delay_seconds",
            "Age of the oldest entry that is unwritten or not shipped",
            static_cast<double>(status.delay_us) / 1e6);
  out.gauge("queen_archive_unprotected_seconds",
            "Period of writes that a loss of the site would lose now",
            static_cast<double>(status.unprotected_us) / 1e6);
  out.gauge("queen_archive_last_base_timestamp_seconds",
            "When the last shipped base began; 0 if none is known",
            static_cast<double>(status.shipped_base_at) / 1e6);
  out.gauge("queen_archive_recent_gap", "1 for an hour after a gap",
            status.has_recent_gap ? 1 : 0);
  out.counter("queen_archive_gaps_total",
              "Times that this node could not archive some entries",
              number(status.gaps));
  out.gauge("queen_archive_failing",
            "1 while a file cannot be written, or a base is overdue or missing",
            status.last_error.empty() ? 0 : 1);
}

void add_maintenance(families& out, const maintenance_status& status) {
  auto seconds = [](int64_t us) { return static_cast<double>(us) / 1e6; };
  const auto now = status.now();
  const auto backups = status.backups();
  if (backups.last_success != 0)
    out.gauge("queen_backup_age_seconds",
              "Time since this node's newest complete backup started",
              seconds(std::max<int64_t>(0, now - backups.last_success)));
  if (backups.due != 0) {
    out.gauge("queen_backup_overdue_seconds",
              "How long a scheduled backup has been due without completing",
              seconds(std::max<int64_t>(0, now - backups.due)));
    out.counter("queen_backup_failures_total", "Scheduled backups that failed",
                number(backups.failures));
  }
  for (const auto& [setting, expires_at] : status.certificates())
    out.gauge("queen_certificate_expiry_timestamp_seconds",
              "Unix time at which a certificate in use expires",
              seconds(expires_at), {{"setting", setting}});
}

void add_machine(families& out, const node_metrics& metrics) {
  auto lanes = metrics.lanes();
  for (size_t i = 0; i < lanes.size(); ++i)
    out.counter("queen_lane_cpu_seconds_total",
                "CPU time of a scheduler lane; a lane uses at most one core",
                lanes[i],
                {{"lane", i + 1 < lanes.size() ? std::to_string(i) : "log"}});
  auto& host = metrics.machine();
  out.gauge("queen_uptime_seconds", "Time since the node started",
            metrics.uptime_s());
  out.gauge("queen_disk_bytes",
            "Used and total space of the data directory's file system",
            number(host.disk_used_bytes), {{"kind", "used"}});
  out.gauge("queen_disk_bytes", "", number(host.disk_total_bytes),
            {{"kind", "total"}});
  out.gauge(
    "queen_disk_limit_bytes",
    "Disk usage at which writes that add data are rejected with status 507",
    number(metrics.disk_limit_bytes()));
  out.gauge("process_resident_memory_bytes", "Resident memory",
            number(host.resident_bytes));
  out.counter("process_cpu_seconds_total", "User and system CPU time",
              number(host.user_us + host.system_us) / 1e6);
  out.gauge("process_open_fds", "Open file descriptors",
            number(count_open_files()));
}

node_task show_prometheus() {
  return [](const node_services& services, const response_callback& respond) {
    view_groups(services, [services, respond](const views& groups) {
      families output;
      add_groups(output, services.metrics);
      add_queues(output, services.metrics);
      add_row_counts(output, services.metrics);
      add_unread(output, services.metrics);
      add_consumption(output, services.metrics);
      add_queue_sizes(output, services.metrics);
      add_workflows(output, services.metrics);
      add_outboxes(output, services.metrics);
      add_limit_counters(output, services.node);
      add_http(output, services);
      add_work(output, services);
      add_log(output, services.node.log_stats());
      add_raft(output, services, groups);
      add_actors(output, services.metrics.actors());
      count_actors(services); // for the next scrape
      add_machine(output, services.metrics);
      add_maintenance(output, services.metrics.maintenance());
      if (const auto archive = services.node.archive())
        add_archive(output, *archive);
      http_response out{200, output.text(), {}};
      out.headers.emplace_back("Content-Type",
                               "text/plain; version=0.0.4; charset=utf-8");
      respond(std::move(out));
    });
  };
}

constexpr route prometheus_routes[] = {
  {"GET",
   "/metrics/prometheus",
   access_level::monitor,
   scope_rule::denied,
   handler<&show_prometheus>,
   {.id = "prometheus",
    .summary = "Returns metrics in the Prometheus text format",
    .responses = "200: 'text/plain'"}},
};

} // namespace

resource prometheus_resource() {
  return {prometheus_routes};
}

} // namespace queen::net
