#include "net/metrics/node_metrics.hpp"

#include "net/metrics/committed_transaction.hpp"
#include "net/metrics/operation_names.hpp"

#include <caf/event_based_actor.hpp>
#include <spdlog/spdlog.h>

#include <cmath>

namespace queen::net {

using namespace std::chrono_literals;

namespace {

constexpr int64_t minute_us = 60'000'000;
// A scan of millions of cursors takes seconds. The next one waits this many
// times as long as the last one took.
constexpr int64_t backlog_scan_idle_factor = 400;

std::string_view verdict_of(domain::abort_reason reason) {
  return reason == domain::abort_reason::none ? "committed" : to_string(reason);
}

/// A read is "done" if it found a value, a write if it was applied.
std::string_view result_of(const domain::kv_result& outcome) {
  if (outcome.lock)
    return outcome.lock->done ? "done" : "refused";
  bool reads = outcome.kind == domain::kv_op_kind::get;
  return (reads ? outcome.found : outcome.applied || !outcome.rows.empty())
           ? "done"
           : "refused";
}

} // namespace

node_metrics::node_metrics(parts dependencies)
  : parts_(std::move(dependencies)), started_us_(parts_.env.steady_us()),
    scanning_(std::make_shared<std::atomic<bool>>(false)) {
  current_.start_minute = minute();
  current_.minutes = 1;
  if (parts_.history)
    before_restart_ = parts_.history->minute(current_.start_minute);
  next_scan_us_ = started_us_; // scan as soon as the node leads
}

node_metrics::~node_metrics() = default;

int64_t node_metrics::minute() const {
  return parts_.env.wall_us() / minute_us;
}

double node_metrics::uptime_s() const {
  return static_cast<double>(parts_.env.steady_us() - started_us_) / 1e6;
}

usage node_metrics::totals() const {
  auto out = totals_;
  std::lock_guard lock{mutex_};
  for (auto& [key, row] : usage_.rows())
    out.add(row);
  return out;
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

http_counts node_metrics::http() const {
  std::lock_guard lock{mutex_};
  return http_;
}

std::map<std::string, uint64_t> node_metrics::verdicts() const {
  std::lock_guard lock{mutex_};
  return verdicts_;
}

node_metrics::operation_counts node_metrics::operations() const {
  std::lock_guard lock{mutex_};
  return operations_;
}

void node_metrics::record_command(size_t pushes) {
  commands_.fetch_add(1, std::memory_order_relaxed);
  pushes_.fetch_add(pushes, std::memory_order_relaxed);
}

void node_metrics::record_response(uint16_t route, unsigned status,
                                   std::chrono::microseconds duration) {
  std::lock_guard lock{mutex_};
  http_.add(route, status, duration);
}

void node_metrics::record_reply(const domain::command& command,
                                const domain::reply& reply, uint32_t group,
                                domain::time_us now, uint64_t elapsed_us,
                                std::string_view client_address) {
  const traffic_time time{parts_.env.steady_us() / 1'000'000, now};
  auto& store = parts_.node.store(group);
  std::lock_guard lock{mutex_};
  auto count_pop = [&](const domain::pop& pop, const domain::pop_reply* batch,
                       uint64_t waited_us) {
    if (!batch)
      return;
    usage_.count(pop, *batch, now, waited_us / 1000);
    pipeline_.count(pop, *batch, client_address, time);
  };
  auto count_write = [&](const domain::transaction& transaction,
                         const domain::transaction_reply* outcome) {
    if (outcome && count_transaction(transaction, *outcome, store, time))
      usage_.record_commit(transaction.tenant, elapsed_us);
  };
  auto* results = std::get_if<domain::steps_reply>(&reply);
  if (auto* transaction = std::get_if<domain::transaction>(&command)) {
    count_write(*transaction, std::get_if<domain::transaction_reply>(&reply));
  } else if (auto* pop = std::get_if<domain::pop>(&command)) {
    count_pop(*pop, std::get_if<domain::pop_reply>(&reply), elapsed_us);
  } else if (auto* batch = std::get_if<domain::commit_steps>(&command);
             batch && results) {
    for (size_t i = 0;
         i < std::min(batch->steps.size(), results->results.size()); ++i)
      count_write(batch->steps[i].body,
                  std::get_if<domain::transaction_reply>(&results->results[i]));
    if (batch->next && results->next)
      count_pop(*batch->next, std::get_if<domain::pop_reply>(&*results->next),
                0);
  } else if (auto* fetched = std::get_if<domain::fetch_reply>(&reply)) {
    usage_.count(std::get<domain::fetch>(command), *fetched);
  }
}

bool node_metrics::count_transaction(const domain::transaction& command,
                                     const domain::transaction_reply& reply,
                                     const persistence::store& store,
                                     traffic_time time) {
  if (command.explain)
    return false;
  usage_.count(command, reply, store);
  pipeline_.count(
    command, reply,
    [this, &store](domain::partition_id id) -> const std::string& {
      return usage_.partitions().queue_of(id, store);
    },
    time);
  if (command.kind == domain::request_kind::transaction) {
    transactions_ += reply.reason == domain::abort_reason::none;
    ++verdicts_[std::string{verdict_of(reply.reason)}];
  }
  for (size_t i = 0; i < std::min(command.kv.size(), reply.kv.size()); ++i) {
    auto& op = command.kv[i];
    std::array<std::string_view, 3> key{op.lock ? "lock" : "kv",
                                        op.lock ? name_of(op.lock->kind)
                                                : name_of(op.kind),
                                        result_of(reply.kv[i])};
    ++operations_[key];
  }
  return newly_committed(command, reply) && has_writes(command);
}

void node_metrics::count_internal_pushes() {
  const traffic_time time{parts_.env.steady_us() / 1'000'000};
  for (uint32_t g = 0; g < parts_.node.groups(); ++g)
    for (auto& [key, messages] : parts_.node.status(g).own_pushes.take()) {
      usage_.count_internal(key.first, key.second, messages);
      pipeline_.count_internal(key.first, key.second, messages, time);
    }
}

traffic_report
node_metrics::pipeline_traffic(const domain::uuid& tenant) const {
  std::lock_guard lock{mutex_};
  return pipeline_.report(tenant, parts_.env.steady_us() / 1'000'000);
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
  now[commands] = commands_;
  now[transactions] = transactions_;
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
  machine_ = read_host_stats(parts_.directory);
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
  {
    std::lock_guard lock{mutex_};
    count_internal_pushes();
    pipeline_.expire(parts_.env.steady_us() / 1'000'000);
  }
  if (auto next = minute(); next != current_.start_minute)
    roll_minute(next);
  current_.machine.add(sample);
  start_backlog_scan();
}

void node_metrics::roll_minute(int64_t next) {
  auto finished = std::exchange(current_, {});
  current_.start_minute = next;
  current_.minutes = 1;
  {
    std::lock_guard lock{mutex_};
    finished.rows = usage_.take();
  }
  for (auto& [key, row] : finished.rows)
    totals_.add(row);
  last_minute_ = finished.rows;
  if (!parts_.history)
    return;
  parts_.history->begin_append();
  parts_.system.spawn<caf::detached>(
    [history = parts_.history,
     finished = std::move(finished)](caf::event_based_actor*) {
      if (auto stored = history->finish_append(finished); !stored)
        spdlog::warn("failed to store one minute of metrics history: {}",
                     stored.reason().detail);
    });
}

void node_metrics::flush() {
  current_.rows = usage_.take();
  // The node is stopping, so a failure cannot be handled.
  if (parts_.history)
    (void)parts_.history->append(std::move(current_));
}

// -- backlog scans ------------------------------------------------------------

void node_metrics::start_backlog_scan() {
  auto now_us = parts_.env.steady_us();
  if (now_us < next_scan_us_ || scanning_->load())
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
  next_scan_us_ = now_us + parts_.backlog_scan_interval / 1us;
  *scanning_ = true;
  auto scan = [this, targets = std::move(targets), scanning = scanning_,
               post = io_thread_, &env = parts_.env, now_us] {
    std::map<uint32_t, std::shared_ptr<const backlog_scan>> scans;
    try {
      for (auto& target : targets)
        scans[target.group] = std::make_shared<const backlog_scan>(
          scan_backlog(*target.rows, target.now, target.previous.get()));
    } catch (const persistence::read_failure& failure) {
      spdlog::error("the backlog scan failed: {}", failure.what());
    }
    auto duration = env.steady_us() - now_us;
    post([this, scans = std::move(scans), duration, scanning] {
      backlog_ = scans;
      std::lock_guard lock{mutex_};
      for (auto& [g, sampled] : scans)
        for (auto& [key, row] : sampled->rows)
          usage_.record_sample(key, row);
      next_scan_us_ =
        std::max(next_scan_us_,
                 parts_.env.steady_us() + duration * backlog_scan_idle_factor);
      *scanning = false;
    });
  };
  background_(std::move(scan));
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
  auto running = current_;
  {
    std::lock_guard lock{mutex_};
    count_internal_pushes();
    running.rows = usage_.rows();
  }
  if (before_restart_ &&
      before_restart_->start_minute == running.start_minute) {
    auto merged = *before_restart_;
    merged.add(running);
    merged.minutes = 1;
    running = std::move(merged);
  }
  if (!parts_.history) {
    bucket_sum buckets{request};
    buckets.add(running);
    out.periods = buckets.take();
    return on_done(std::move(out));
  }
  reader([history = parts_.history, request, running = std::move(running),
          out = std::move(out), on_done = std::move(on_done)]() mutable {
    out.periods = history->read(request, running);
    on_done(std::move(out));
  });
}

} // namespace queen::net
