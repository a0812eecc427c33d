#include "net/metrics/node_metrics.hpp"

#include <caf/event_based_actor.hpp>
#include <spdlog/spdlog.h>

#include <cmath>

namespace queen::net {

using namespace std::chrono_literals;

namespace {

constexpr int64_t minute_us = 60'000'000;
// A scan of millions of cursors takes seconds. The next one waits this many
// times as long.
constexpr int64_t backlog_scan_idle_factor = 400;
constexpr int64_t application_scan_idle_factor = 20;

} // namespace

node_metrics::node_metrics(parts dependencies)
  : parts_(std::move(dependencies)), started_us_(parts_.env.steady_us()),
    history_(
      requests_, parts_.history,
      [&system = parts_.system](std::function<void()> write) {
        system.spawn<caf::detached>(
          [write = std::move(write)](caf::event_based_actor*) { write(); });
      },
      minute()),
    backlog_schedule_(parts_.backlog_scan_interval / 1us,
                      backlog_scan_idle_factor),
    application_schedule_(parts_.backlog_scan_interval / 1us,
                          application_scan_idle_factor) {}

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
  start_application_scan();
  start_backlog_scan();
}

// -- backlog scans ------------------------------------------------------------

void node_metrics::start_backlog_scan() {
  auto now_us = parts_.env.steady_us();
  if (!backlog_schedule_.is_due(now_us))
    return;
  struct scan_target {
    uint32_t group;
    std::shared_ptr<const persistence::store> rows;
    domain::time_us now;
    std::shared_ptr<const backlog_scan> previous;
  };
  std::vector<scan_target> targets;
  for (uint32_t g = 0; g < parts_.node.groups(); ++g) {
    auto& status = parts_.node.status(g);
    if (!status.leads.load()) {
      backlog_.erase(g);
      continue;
    }
    auto last = backlog_.find(g);
    targets.push_back({g, parts_.node.rows(g),
                       parts_.env.broker_us() + status.clock_ahead.load(),
                       last == backlog_.end() ? nullptr : last->second});
  }
  if (targets.empty())
    return;
  backlog_schedule_.start(now_us);
  auto scan = [this, targets = std::move(targets), post = io_thread_,
               &env = parts_.env] {
    const auto running_since_us = env.steady_us();
    std::map<uint32_t, std::shared_ptr<const backlog_scan>> scans;
    try {
      for (auto& target : targets)
        scans[target.group] = std::make_shared<const backlog_scan>(
          scan_backlog(*target.rows, target.now, target.previous.get()));
    } catch (const persistence::read_failure& failure) {
      spdlog::error("the backlog scan failed: {}", failure.what());
    }
    const auto duration_us = env.steady_us() - running_since_us;
    post([this, scans = std::move(scans), duration_us] {
      backlog_ = scans;
      for (auto& [g, sampled] : scans)
        requests_.record_samples(sampled->rows);
      backlog_schedule_.finish(parts_.env.steady_us(), duration_us);
    });
  };
  background_(std::move(scan));
}

void node_metrics::start_application_scan() {
  const auto started_us = parts_.env.steady_us();
  std::map<uint32_t, std::function<application_scan()>> due;
  for (uint32_t group = 0; group < parts_.node.groups(); ++group) {
    auto& status = parts_.node.status(group);
    if (!status.leads.load())
      applications_.erase(group);
    else if (application_schedule_.is_due(started_us))
      due[group] = [rows = parts_.node.rows(group),
                    now = parts_.env.broker_us() + status.clock_ahead.load()] {
        return scan_applications(*rows, now);
      };
  }
  if (due.empty())
    return;
  application_schedule_.start(started_us);
  background_(
    [this, due = std::move(due), post = io_thread_, &env = parts_.env] {
      const auto running_since_us = env.steady_us();
      std::map<uint32_t, application_scan> scans;
      try {
        for (const auto& [group, scan] : due)
          scans[group] = scan();
      } catch (const persistence::read_failure& failure) {
        spdlog::error("the scan of workflows and outboxes failed: {}",
                      failure.what());
      }
      const auto duration_us = env.steady_us() - running_since_us;
      post([this, scans = std::move(scans), duration_us] {
        applications_ = scans;
        application_schedule_.finish(parts_.env.steady_us(), duration_us);
      });
    });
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
