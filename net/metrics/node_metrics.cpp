#include "net/metrics/node_metrics.hpp"

#include "actors/runtime/caf_internals/spawn_closure.hpp"

#include <caf/event_based_actor.hpp>
#include <spdlog/spdlog.h>

#include <cmath>

namespace queen::net {

using namespace std::chrono_literals;

namespace {

constexpr int64_t minute_us = 60'000'000;
// The next scan waits this many times as long as the last one took. Alerts need
// current results, whereas the numbers of keys and timers may be old.
constexpr int64_t alert_scan_idle_factor = 20;
constexpr int64_t count_idle_factor = 400;

} // namespace

node_metrics::node_metrics(parts dependencies)
  : parts_(std::move(dependencies)), started_us_(parts_.env.steady_us()),
    history_(
      requests_, parts_.history,
      [&system = parts_.system](std::function<void()> write) {
        actors::spawn_closure<caf::detached>(
          system,
          [write = std::move(write)](caf::event_based_actor*) { write(); });
      },
      minute()),
    backlog_schedule_(parts_.backlog_scan_interval / 1us,
                      alert_scan_idle_factor),
    application_schedule_(parts_.backlog_scan_interval / 1us,
                          alert_scan_idle_factor),
    count_schedule_(parts_.backlog_scan_interval / 1us, count_idle_factor) {}

node_metrics::~node_metrics() = default;

int64_t node_metrics::minute() const {
  return parts_.env.wall_us() / minute_us;
}

double node_metrics::uptime_s() const {
  return static_cast<double>(parts_.env.steady_us() - started_us_) / 1e6;
}

void node_metrics::record_loop_lag(std::chrono::milliseconds delay) {
  loop_lag_ms_ =
    std::max(loop_lag_ms_, static_cast<uint64_t>(std::max(delay, 0ms) / 1ms));
}

server_counters node_metrics::server_totals() const {
  server_counters out;
  for (auto server : servers_)
    out += *server;
  return out;
}

void node_metrics::record_reply(const domain::command& command,
                                const domain::reply& reply, uint32_t group,
                                domain::time_us now, uint64_t elapsed_us,
                                std::string_view client_address) {
  const traffic_time time{parts_.env.steady_us() / 1'000'000, now};
  requests_.record_reply(
    command, reply,
    {parts_.node.store(group), time, elapsed_us, client_address});
}

void node_metrics::count_internal_pushes() {
  const traffic_time time{parts_.env.steady_us() / 1'000'000};
  for (uint32_t g = 0; g < parts_.node.groups(); ++g)
    for (auto& [key, messages] : parts_.node.status(g).own_pushes.take())
      requests_.record_internal(key.first, key.second, messages, time);
}

traffic_report
node_metrics::pipeline_traffic(const domain::uuid& tenant) const {
  return requests_.traffic(tenant, parts_.env.steady_us() / 1'000'000);
}

// -- once a second ------------------------------------------------------------

node_metrics::rates::sums node_metrics::read_counters() const {
  rates::sums now{};
  now[user_us] = machine_.user_us;
  now[system_us] = machine_.system_us;
  auto clients = server_totals();
  now[network_in] = clients.bytes_in;
  now[network_out] = clients.bytes_out;
  now[disk_read] = machine_.disk_read_bytes;
  now[disk_written] = machine_.disk_written_bytes;
  now[commands] = requests_.commands();
  now[transactions] = requests_.transactions();
  for (uint32_t g = 0; g < parts_.node.groups(); ++g)
    now[commits] +=
      parts_.node.status(g).commit.load(std::memory_order_relaxed);
  for (size_t i = 0; i < channels; ++i) {
    auto in = parts_.traffic->received[i].load(std::memory_order_relaxed);
    auto out = parts_.traffic->sent[i].load(std::memory_order_relaxed);
    now[first_channel + i] = in;
    now[first_channel + channels + i] = out;
    now[network_in] += in;
    now[network_out] += out;
  }
  return now;
}

void node_metrics::tick() {
  machine_ = read_host_stats(maintenance().disk());
  auto previous = rates_.empty() ? read_counters() : rates_.last();
  rates_.add(parts_.env.steady_us(), read_counters());
  auto now = rates_.last();
  std::array<uint64_t, node_gauge_count> sample{};
  auto set = [&](node_gauge gauge, uint64_t value) {
    sample[static_cast<size_t>(gauge)] = value;
  };
  // Ticks are about one second apart, so a delta is a rate.
  auto delta = [&](size_t counter) { return now[counter] - previous[counter]; };
  set(node_gauge::user_us, delta(user_us) / 100); // hundredths of a percent
  set(node_gauge::system_us, delta(system_us) / 100);
  set(node_gauge::resident_bytes, machine_.resident_bytes);
  set(node_gauge::virtual_bytes, machine_.virtual_bytes);
  set(node_gauge::disk_used_bytes, machine_.disk_used_bytes);
  set(node_gauge::disk_total_bytes, machine_.disk_total_bytes);
  set(node_gauge::disk_read, delta(disk_read));
  set(node_gauge::disk_written, delta(disk_written));
  set(node_gauge::network_received, delta(network_in));
  set(node_gauge::network_sent, delta(network_out));
  uint64_t lag = 0, store = 0;
  for (uint32_t g = 0; g < parts_.node.groups(); ++g) {
    auto& status = parts_.node.status(g);
    auto applied = status.applied.load();
    lag += std::max(status.leader_commit.load(), applied) - applied;
    store += parts_.node.store(g).size().disk_bytes;
  }
  set(node_gauge::applied_lag, lag);
  auto clients = server_totals();
  uint64_t responses = 0, requests = clients.requests;
  for (auto& count : clients.responses)
    responses += count;
  set(node_gauge::inflight, requests - std::min(requests, responses));
  set(node_gauge::log_bytes, parts_.node.log_stats().bytes.load());
  set(node_gauge::log_files, parts_.node.log_stats().segments.load());
  auto high = disk_limit_bytes();
  auto capacity = store + high - std::min(high, machine_.disk_used_bytes);
  set(node_gauge::map_used, capacity == 0 ? 0 : store * 100 / capacity);
  uint64_t in = 0, out = 0;
  for (size_t i = 0; i < channels; ++i) {
    auto received = delta(first_channel + i);
    auto sent = delta(first_channel + channels + i);
    sample[static_cast<size_t>(node_gauge::raft_received) + 1 + i] = received;
    sample[static_cast<size_t>(node_gauge::raft_sent) + 1 + i] = sent;
    in += received;
    out += sent;
  }
  set(node_gauge::raft_received, in);
  set(node_gauge::raft_sent, out);
  set(node_gauge::commands, delta(commands));
  set(node_gauge::commits, delta(commits));
  set(node_gauge::transactions, delta(transactions));
  set(node_gauge::connections, clients.connections_open);
  set(node_gauge::loop_lag_ms, std::exchange(loop_lag_ms_, 0));
  count_internal_pushes();
  requests_.expire(parts_.env.steady_us() / 1'000'000);
  history_.add_sample(minute(), sample);
  start_scans();
}

// -- scans of the store -------------------------------------------------------

template <class Result, class Prepare>
void node_metrics::scan_led_groups(const char* subject, scan_schedule& schedule,
                                   std::map<uint32_t, Result>& results,
                                   Prepare prepare,
                                   std::function<void(int64_t)> on_done) {
  const auto drop_lost_groups = [this, &results] {
    std::erase_if(results, [this](const auto& entry) {
      return !parts_.node.status(entry.first).leads.load();
    });
  };
  drop_lost_groups();
  const auto started_us = parts_.env.steady_us();
  if (!schedule.is_due(started_us))
    return;
  std::map<uint32_t, std::function<Result()>> due;
  for (uint32_t group = 0; group < parts_.node.groups(); ++group)
    if (parts_.node.status(group).leads.load())
      due[group] = prepare(group);
  if (due.empty())
    return;
  schedule.start(started_us);
  background_([subject, started_us, drop_lost_groups, on_done, &schedule,
               &results, due = std::move(due), post = io_thread_,
               &env = parts_.env] {
    const auto running_since_us = env.steady_us();
    std::map<uint32_t, Result> scans;
    try {
      for (const auto& [group, scan] : due)
        scans[group] = scan();
    } catch (const persistence::read_failure& failure) {
      spdlog::error("the {} failed: {}", subject, failure.what());
    }
    const auto duration_us = env.steady_us() - running_since_us;
    post([started_us, duration_us, drop_lost_groups, on_done, &schedule,
          &results, &env, scans = std::move(scans)] {
      results = scans;
      drop_lost_groups();
      schedule.finish(env.steady_us(), duration_us);
      if (on_done)
        on_done(started_us);
    });
  });
}

void node_metrics::start_scans() {
  const auto now_of = [this](uint32_t group) {
    return parts_.env.broker_us() +
           parts_.node.status(group).clock_ahead.load();
  };
  scan_led_groups("scan of workflows and outboxes", application_schedule_,
                  applications_, [&](uint32_t group) {
                    return
                      [rows = parts_.node.rows(group), now = now_of(group)] {
                        return scan_applications(*rows, now);
                      };
                  });
  scan_led_groups(
    "backlog scan", backlog_schedule_, backlog_,
    [&](uint32_t group) {
      const auto last = backlog_.find(group);
      return [rows = parts_.node.rows(group), now = now_of(group),
              previous = last == backlog_.end() ? nullptr : last->second] {
        return std::make_shared<const backlog_scan>(
          scan_backlog(*rows, now, previous.get()));
      };
    },
    [this](int64_t started_us) {
      backlog_started_us_ = started_us;
      for (auto& [group, scan] : backlog_)
        requests_.record_samples(scan->rows);
    });
  scan_led_groups("count of keys and timers", count_schedule_, counts_,
                  [&](uint32_t group) {
                    return [rows = parts_.node.rows(group)] {
                      return count_keys_and_timers(*rows);
                    };
                  });
}

double node_metrics::backlog_age_s() const {
  return static_cast<double>(parts_.env.steady_us() - backlog_started_us_) /
         1e6;
}

// -- history ------------------------------------------------------------------

void node_metrics::read(const history_request& request, const executor& reader,
                        std::function<void(node_history)> on_done) {
  node_history out;
  out.hostname = parts_.hostname;
  out.port = parts_.port;
  for (auto& [g, scan] : backlog_)
    for (auto& [key, row] : scan->rows)
      if (request.selects(key) && (request.groups || key.group.empty()))
        out.latest[key] = row;
  count_internal_pushes();
  history_.read(request, std::move(out), reader, std::move(on_done));
}

} // namespace queen::net
