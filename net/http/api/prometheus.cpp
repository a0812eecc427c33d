// GET /metrics/prometheus. What is counted all along is put into families when
// somebody scrapes; prometheus-cpp writes them.

#include "net/http/api/actor_counts.hpp"
#include "net/http/api/ask_nodes.hpp"
#include "net/http/api/names.hpp"
#include "net/http/api/node_metrics.hpp"
#include "net/http/metrics/numbers.hpp"
#include "net/http/routes.hpp"
#include "persistence/repair.hpp"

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
  /// One value of a family; those of one name must follow each other.
  void counter(const char* name, const char* help, double value,
               labels of = {}) {
    metric(name, help, MetricType::Counter, std::move(of)).counter.value =
      value;
  }
  void gauge(const char* name, const char* help, double value, labels of = {}) {
    metric(name, help, MetricType::Gauge, std::move(of)).gauge.value = value;
  }
  /// `upto`: the upper bounds of all steps but the last, times `unit`.
  template <class Bounds, class Counts>
  void histogram(const char* name, const char* help, const Bounds& upto,
                 const Counts& counts, double unit, double sum,
                 labels of = {}) {
    auto& to =
      metric(name, help, MetricType::Histogram, std::move(of)).histogram;
    uint64_t all = 0;
    for (size_t i = 0; i < counts.size(); ++i) {
      all += counts[i];
      auto bound = i < upto.size() ? static_cast<double>(upto[i]) * unit
                                   : std::numeric_limits<double>::infinity();
      to.bucket.push_back({all, bound});
    }
    to.sample_count = all;
    to.sample_sum = sum;
  }
  std::string text() const {
    return prometheus::TextSerializer{}.Serialize(all_);
  }

private:
  ClientMetric& metric(const char* name, const char* help, MetricType type,
                       labels of) {
    if (all_.empty() || all_.back().name != name)
      all_.push_back({name, help, type, {}});
    auto& out = all_.back().metric.emplace_back();
    out.label = std::move(of);
    // Prometheus rejects the whole scrape for one label that is not UTF-8.
    for (auto& label : out.label)
      label.value = printable_name(label.value);
    return out;
  }

  std::vector<MetricFamily> all_;
};

/// Of a tenant's things; the default tenant has no label of its own.
labels of_tenant(const usage_key& where) {
  labels out;
  if (where.tenant != domain::default_tenant())
    out.push_back({"tenant", to_string(where.tenant)});
  out.push_back({"queue", where.queue});
  if (!where.group.empty())
    out.push_back({"group", where.group});
  return out;
}

labels with(labels all, std::string name, std::string value) {
  all.push_back({std::move(name), std::move(value)});
  return all;
}

double number(uint64_t value) {
  return static_cast<double>(value);
}

// -- queues and groups, by those who lead them --------------------------------

template <class Write>
void each_seen(const numbers& from, bool groups, Write write) {
  for (auto& [group, one] : from.seen())
    if (!groups || one->complete)
      for (auto& [where, row] : one->rows)
        if (where.group.empty() != groups)
          write(where, row);
}

void add_groups(families& out, const numbers& from) {
  auto each = [&](auto write) { each_seen(from, true, write); };
  each([&](auto& where, auto& row) {
    out.gauge("queen_consumer_group_lag_seconds",
              "Age of the oldest message that the group has not passed",
              number(row[use::group_lag_ms]) / 1000, of_tenant(where));
  });
  each([&](auto& where, auto& row) {
    out.gauge("queen_consumer_group_lag_messages",
              "Messages that the group has not passed",
              number(row[use::group_lag]), of_tenant(where));
  });
  each([&](auto& where, auto& row) {
    out.gauge("queen_consumer_group_partitions_behind",
              "Partitions with messages that the group has not passed",
              number(row[use::group_behind]), of_tenant(where));
  });
  if (from.seen().empty())
    return;
  bool complete = true;
  uint64_t cursors = 0;
  for (auto& [group, one] : from.seen()) {
    complete = complete && one->complete;
    cursors += one->cursors;
  }
  out.gauge("queen_consumer_group_lag_complete", "1 when every cursor was read",
            complete);
  out.gauge("queen_consumer_group_lag_cursors", "Cursors that were read",
            number(cursors));
}

void add_queues(families& out, const numbers& from) {
  std::vector<std::pair<uint64_t, const usage_key*>> deepest;
  each_seen(from, false, [&](auto& where, auto& row) {
    out.gauge("queen_dlq_depth_by_queue", "Dead letters of the queue",
              number(row[use::dead_letters_kept]), of_tenant(where));
    deepest.emplace_back(row[use::pending] + row[use::processing], &where);
  });
  // Each pop is one group's.
  usage_map popped;
  for (auto& [where, row] : from.last_minute())
    if (row[use::pop_messages] > 0 && !where.queue.empty())
      popped[{where.tenant, where.queue, {}}].add(row);
  for (auto& [where, row] : popped) {
    auto add = [&, of = of_tenant(where)](const char* stat, uint64_t value) {
      out.gauge("queen_queue_pop_lag_milliseconds",
                "Time from push to pop, in the last minute", number(value),
                with(of, "stat", stat));
    };
    add("avg", row[use::lag_ms] / row[use::pop_messages]);
    add("max", row[use::lag_max_ms]);
  }
  std::sort(deepest.begin(), deepest.end(), std::greater{});
  deepest.resize(std::min(deepest.size(), deepest_queues));
  for (auto& [messages, where] : deepest)
    out.gauge("queen_queue_messages",
              "Messages that some group has not passed, of the deepest queues",
              number(messages), of_tenant(*where));
  census all;
  for (auto& [group, one] : from.seen()) {
    all.leases += one->leases;
    all.timers += one->timers;
    all.keys += one->keys;
    all.timer_lag_us = std::max(all.timer_lag_us, one->timer_lag_us);
  }
  if (from.seen().empty())
    return;
  out.gauge("queen_leases", "Live leases", number(all.leases));
  out.gauge("queen_timers_pending", "Timers that are still to fire",
            number(all.timers));
  out.gauge("queen_timers_fire_lag_seconds",
            "How long the timer that should have fired first is overdue",
            static_cast<double>(all.timer_lag_us) / 1e6);
  out.gauge("queen_kv_rows", "Keys", number(all.keys));
}

// -- what clients did ---------------------------------------------------------

void add_http(families& out, const node_services& of) {
  auto all = of.numbers.http();
  auto pattern = [](uint16_t route) {
    return route < routes().size() ? std::string{routes()[route].pattern}
                                   : std::string{"other"};
  };
  auto method = [](uint16_t route) {
    return route < routes().size() ? std::string{routes()[route].method}
                                   : std::string{"any"};
  };
  for (auto& [what, count] : all.answers())
    out.counter("queen_http_requests_total", "Answered requests", number(count),
                {{"route", pattern(what.route)},
                 {"method", method(what.route)},
                 {"code", std::to_string(what.status)}});
  // Several methods may have one path.
  std::map<std::string, http_counts::durations> times;
  for (auto& [route, one] : all.times()) {
    auto& sum = times[pattern(route)];
    for (size_t i = 0; i < one.counts.size(); ++i)
      sum.counts[i] += one.counts[i];
    sum.sum_us += one.sum_us;
  }
  for (auto& [route, one] : times)
    out.histogram("queen_http_request_duration_seconds",
                  "From the request to its answer; pops may wait for messages",
                  http_counts::upto_us, one.counts, 1e-6,
                  number(one.sum_us) / 1e6, {{"route", route}});
  out.gauge("queen_http_connections", "Open connections of clients",
            number(of.numbers.edge().connections_open));
  auto load = of.load();
  out.gauge("queen_http_parked_pops", "Pops that wait for messages",
            number(load.parked));
  out.counter("queen_raft_admit_total",
              "Calls held back because too many bytes were in flight",
              number(load.held), {{"outcome", "waited"}});
  out.counter("queen_raft_admit_total", "", number(load.refused),
              {{"outcome", "refused"}});
}

void add_votes(families& out, const actors::node& node) {
  auto& kinds = actors::participant_names;
  for (size_t kind = 0; kind < kinds.size(); ++kind)
    for (bool yes : {true, false}) {
      uint64_t sum = 0;
      for (uint32_t group = 0; group < node.groups(); ++group)
        sum += node.status(group).votes.of(kind, yes);
      out.counter(
        "queen_votes_total", "Votes of those who judge a part of a call",
        number(sum),
        {{"kind", std::string{kinds[kind]}}, {"vote", yes ? "yes" : "no"}});
    }
}

void add_work(families& out, const node_services& of) {
  auto& from = of.numbers;
  for (auto& [verdict, count] : from.verdicts())
    out.counter("queen_transactions_total", "Transactions by their verdict",
                number(count), {{"verdict", verdict}});
  add_votes(out, of.node);
  auto all = from.totals();
  const char* help = "Messages that clients pushed, popped and acked";
  for (auto [op, what] : {std::pair{"push", use::push_messages},
                          {"pop", use::pop_messages},
                          {"ack", use::ack_success}})
    out.counter("queen_messages_total", help, number(all[what]), {{"op", op}});
  for (auto [kind, name] : {std::pair{"kv", "queen_kv_operations_total"},
                            {"lock", "queen_lock_operations_total"}})
    for (auto& [key, count] : from.operations())
      if (key[0] == kind)
        out.counter(
          name, "Operations that committed, by what came of them",
          number(count),
          {{"op", std::string{key[1]}}, {"result", std::string{key[2]}}});
}

// -- log, raft, machine -------------------------------------------------------

template <size_t N>
std::array<uint64_t, N> loaded(const std::array<std::atomic<uint64_t>, N>& of) {
  std::array<uint64_t, N> out{};
  for (size_t i = 0; i < N; ++i)
    out[i] = of[i].load(std::memory_order_relaxed);
  return out;
}

void add_log(families& out, const actors::log_writer_stats& log) {
  out.counter("queen_log_entries_total", "Records written to the log",
              number(log.records.load()));
  out.histogram("queen_log_fsync_duration_seconds",
                "One write of the log with its sync", actors::sync_us_bounds,
                loaded(log.sync_us.counts), 1e-6,
                number(log.sync_us.sum.load()) / 1e6);
  out.histogram("queen_log_fsync_entries", "Records that shared one sync",
                actors::sync_records_bounds, loaded(log.sync_records.counts), 1,
                number(log.sync_records.sum.load()));
  out.gauge("queen_log_bytes", "The log's files", number(log.bytes.load()));
}

const char* role_of(const actors::raft_view& view) {
  if (view.leader == view.self)
    return "leader";
  auto me = view.members.find(view.self);
  if (me != view.members.end() && !me->second.voter)
    return "learner";
  return view.leader == 0 ? "candidate" : "follower";
}

void add_raft(families& out, const node_services& of, const views& groups) {
  using index = raft::index_t actors::raft_view::*;
  constexpr std::array<std::pair<const char*, index>, 4> kinds{{
    {"log", &actors::raft_view::last},
    {"committed", &actors::raft_view::committed},
    {"applied", &actors::raft_view::applied},
    {"durable", &actors::raft_view::durable},
  }};
  for (auto& [kind, which] : kinds) {
    uint64_t sum = 0;
    for (auto& view : groups)
      sum += view.*which;
    out.gauge("queen_raft_index", "Indexes of the log, over all raft groups",
              number(sum), {{"kind", kind}});
  }
  for (auto& view : groups)
    out.gauge("queen_raft_role", "1 for the role that this node has in a group",
              1,
              {{"group", std::to_string(view.group)}, {"role", role_of(view)}});
  for (auto& view : groups)
    out.gauge("queen_raft_term", "The term of a group", number(view.term),
              {{"group", std::to_string(view.group)}});
  for (auto& view : groups)
    for (auto& [kind, which] : kinds)
      out.gauge("queen_raft_group_index", "Indexes of a group's log",
                number(view.*which),
                {{"group", std::to_string(view.group)}, {"kind", kind}});
  for (uint32_t g = 0; g < of.node.groups(); ++g)
    out.gauge("queen_cluster_clock_offset_seconds",
              "Cluster clock minus the median wall clock of the voters",
              static_cast<double>(of.node.status(g).clock.offset_us()) / 1e6,
              {{"group", std::to_string(g)}});
  if (auto folders =
        persistence::repair{of.disk, of.settings.directory}.quarantines())
    out.gauge("queen_corrupt_data_folders",
              "Folders of corrupt data that repairs have set aside",
              number(*folders));
  out.gauge("queen_raft_storage_full", "1: writes that grow answer 507",
            of.node.status(0).storage_full.load());
  auto& traffic = of.numbers.traffic();
  for (size_t i = 0; i < channel_names.size(); ++i)
    for (auto [direction, counts] :
         {std::pair{"sent", &traffic.sent}, {"received", &traffic.received}})
      out.counter(
        "queen_raft_traffic_bytes_total", "Between nodes",
        number((*counts)[i].load()),
        {{"channel", std::string{channel_names[i]}}, {"direction", direction}});
}

void add_actors(families& out, const actor_counts& from) {
  for (auto& [kind, count] : from.live)
    out.gauge("queen_actors", "Live actors", number(count), {{"kind", kind}});
  if (!from.live.empty())
    out.counter("queen_actor_restarts_total",
                "Times that a group's loaded actors began anew, as one failed",
                number(from.restarts), {{"kind", "tenant-group"}});
  for (auto& [kind, count] : from.waiting)
    out.gauge("queen_mailbox_messages",
              "Messages that wait for actors which live as long as the node",
              number(count), {{"kind", kind}});
}

void add_machine(families& out, const numbers& from) {
  auto lanes = from.lanes();
  for (size_t i = 0; i < lanes.size(); ++i)
    out.counter("queen_lane_cpu_seconds_total",
                "Time of the processors that a lane of actors took; one lane "
                "has one processor at most",
                lanes[i],
                {{"lane", i + 1 < lanes.size() ? std::to_string(i) : "log"}});
  auto& m = from.machine();
  out.gauge("queen_uptime_seconds", "Since the node was started",
            from.uptime_s());
  out.gauge("queen_disk_bytes", "The disk with the data",
            number(m.disk_used_bytes), {{"kind", "used"}});
  out.gauge("queen_disk_bytes", "", number(m.disk_total_bytes),
            {{"kind", "total"}});
  out.gauge("queen_disk_limit_bytes",
            "Used bytes of the disk from which on writes that grow answer 507",
            number(from.disk_limit_bytes()));
  out.gauge("process_resident_memory_bytes", "Resident memory",
            number(m.resident_bytes));
  out.counter("process_cpu_seconds_total", "Time of the processors",
              number(m.user_us + m.system_us) / 1e6);
  out.gauge("process_open_fds", "Open files", number(open_files_now()));
}

} // namespace

node_call show_prometheus() {
  return [](const node_services& of, const answer_port& answer) {
    view_groups(of, [of, answer](const views& groups) {
      families all;
      add_groups(all, of.numbers);
      add_queues(all, of.numbers);
      add_http(all, of);
      add_work(all, of);
      add_log(all, of.node.log_stats());
      add_raft(all, of, groups);
      add_actors(all, of.numbers.actors());
      count_actors(of); // for the next time
      add_machine(all, of.numbers);
      rendered out{200, all.text(), {}};
      out.headers.emplace_back("Content-Type",
                               "text/plain; version=0.0.4; charset=utf-8");
      answer(std::move(out));
    });
  };
}

} // namespace queen::net
