#include "net/http/metrics/numbers.hpp"

#include "net/http/api/operation_names.hpp"
#include "net/http/api/refusals.hpp"

#include <caf/event_based_actor.hpp>
#include <spdlog/spdlog.h>

#include <cmath>

namespace queen::net {

using namespace std::chrono_literals;

namespace {

constexpr int64_t minute_us = 60'000'000;
// A look at millions of cursors takes seconds; it may take so much of them.
constexpr int64_t census_rest = 400;

std::string_view verdict_of(domain::refusal why) {
  return why == domain::refusal::none ? "committed" : to_string(why);
}

/// Whether an operation did what was asked: a read finds, a write applies.
std::string_view result_of(const domain::kv_result& r) {
  if (r.lock)
    return r.lock->done ? "done" : "refused";
  bool reads = r.kind == domain::kv_op_kind::get;
  return (reads ? r.found : r.applied || !r.rows.empty()) ? "done" : "refused";
}

} // namespace

numbers::numbers(parts of)
  : of_(std::move(of)), started_us_(of_.env.steady_us()),
    counting_(std::make_shared<std::atomic<bool>>(false)) {
  running_.begins = minute();
  running_.minutes = 1;
  if (of_.past)
    earlier_ = of_.past->minute(running_.begins);
  next_census_us_ = started_us_; // as soon as it leads
}

numbers::~numbers() = default;

int64_t numbers::minute() const {
  return of_.env.wall_us() / minute_us;
}

double numbers::uptime_s() const {
  return static_cast<double>(of_.env.steady_us() - started_us_) / 1e6;
}

usage numbers::totals() const {
  auto out = totals_;
  std::lock_guard lock{mutex_};
  for (auto& [where, row] : usage_.rows())
    out.add(row);
  return out;
}

void numbers::late(std::chrono::milliseconds by) {
  late_ms_ = std::max(late_ms_, static_cast<uint64_t>(std::max(by, 0ms) / 1ms));
}

server_counters numbers::edge() const {
  server_counters out;
  for (auto each : edges_)
    out += *each;
  return out;
}

http_counts numbers::http() const {
  std::lock_guard lock{mutex_};
  return http_;
}

std::map<std::string, uint64_t> numbers::verdicts() const {
  std::lock_guard lock{mutex_};
  return verdicts_;
}

numbers::operation_counts numbers::operations() const {
  std::lock_guard lock{mutex_};
  return operations_;
}

void numbers::asked(size_t pushes) {
  commands_.fetch_add(1, std::memory_order_relaxed);
  pushes_.fetch_add(pushes, std::memory_order_relaxed);
}

void numbers::answered(uint16_t route, unsigned status,
                       std::chrono::microseconds took) {
  std::lock_guard lock{mutex_};
  http_.add(route, status, took);
}

void numbers::answered(const domain::command& asked,
                       const domain::reply& answer, uint32_t group,
                       domain::time_us now, uint64_t waited_ms) {
  std::lock_guard lock{mutex_};
  usage_.count(asked, answer, of_.node.store(group), now, waited_ms);
  auto step = std::get_if<domain::transaction>(&asked);
  auto done = std::get_if<domain::transaction_reply>(&answer);
  if (!step || !done || step->explain)
    return;
  if (step->kind == domain::call_kind::transaction) {
    transactions_ += done->reason == domain::refusal::none;
    ++verdicts_[std::string{verdict_of(done->reason)}];
  }
  for (size_t i = 0; i < std::min(step->kv.size(), done->kv.size()); ++i) {
    auto& op = step->kv[i];
    std::array<std::string_view, 3> key{op.lock ? "lock" : "kv",
                                        op.lock ? name_of(op.lock->kind)
                                                : name_of(op.kind),
                                        result_of(done->kv[i])};
    ++operations_[key];
  }
}

// -- once a second ------------------------------------------------------------

numbers::rates::sums numbers::sums_now() const {
  rates::sums now{};
  now[user_us] = machine_.user_us;
  now[system_us] = machine_.system_us;
  auto clients = edge();
  now[network_in] = clients.bytes_in;
  now[network_out] = clients.bytes_out;
  now[disk_read] = machine_.disk_read_bytes;
  now[disk_written] = machine_.disk_written_bytes;
  now[commands] = commands_;
  now[transactions] = transactions_;
  for (uint32_t g = 0; g < of_.node.groups(); ++g)
    now[commits] += of_.node.status(g).commit.load(std::memory_order_relaxed);
  for (size_t i = 0; i < channels; ++i) {
    auto in = of_.traffic->received[i].load(std::memory_order_relaxed);
    auto out = of_.traffic->sent[i].load(std::memory_order_relaxed);
    now[first_channel + i] = in;
    now[first_channel + channels + i] = out;
    now[network_in] += in;
    now[network_out] += out;
  }
  return now;
}

void numbers::tick() {
  machine_ = look_at_machine(of_.directory);
  auto before = rates_.empty() ? sums_now() : rates_.last();
  rates_.add(of_.env.steady_us(), sums_now());
  auto now = rates_.last();
  std::array<uint64_t, readings> all{};
  auto set = [&](reading what, uint64_t value) {
    all[static_cast<size_t>(what)] = value;
  };
  // A second has passed, nearly.
  auto grown = [&](size_t which) { return now[which] - before[which]; };
  set(reading::user_us, grown(user_us) / 100); // percent times 100
  set(reading::system_us, grown(system_us) / 100);
  set(reading::resident_bytes, machine_.resident_bytes);
  set(reading::virtual_bytes, machine_.virtual_bytes);
  set(reading::disk_used_bytes, machine_.disk_used_bytes);
  set(reading::disk_total_bytes, machine_.disk_total_bytes);
  set(reading::disk_read, grown(disk_read));
  set(reading::disk_written, grown(disk_written));
  set(reading::network_received, grown(network_in));
  set(reading::network_sent, grown(network_out));
  uint64_t lag = 0, store = 0;
  for (uint32_t g = 0; g < of_.node.groups(); ++g) {
    auto& s = of_.node.status(g);
    auto done = s.applied.load();
    lag += std::max(s.leader_commit.load(), done) - done;
    store += of_.node.store(g).size().disk_bytes;
  }
  set(reading::applied_lag, lag);
  auto clients = edge();
  uint64_t answers = 0, requests = clients.requests;
  for (auto& n : clients.answers)
    answers += n;
  set(reading::inflight, requests - std::min(requests, answers));
  set(reading::log_bytes, of_.node.log_stats().bytes.load());
  set(reading::log_files, of_.node.log_stats().segments.load());
  auto high = disk_limit_bytes();
  auto room = store + high - std::min(high, machine_.disk_used_bytes);
  set(reading::map_used, room == 0 ? 0 : store * 100 / room);
  uint64_t in = 0, out = 0;
  for (size_t i = 0; i < channels; ++i) {
    auto received = grown(first_channel + i);
    auto sent = grown(first_channel + channels + i);
    all[static_cast<size_t>(reading::raft_received) + 1 + i] = received;
    all[static_cast<size_t>(reading::raft_sent) + 1 + i] = sent;
    in += received;
    out += sent;
  }
  set(reading::raft_received, in);
  set(reading::raft_sent, out);
  set(reading::commands, grown(commands));
  set(reading::commits, grown(commits));
  set(reading::transactions, grown(transactions));
  set(reading::connections, clients.connections_open);
  set(reading::loop_lag_ms, std::exchange(late_ms_, 0));
  if (auto next = minute(); next != running_.begins)
    turn_minute(next);
  running_.machine.add(all);
  begin_census();
}

void numbers::turn_minute(int64_t next) {
  auto over = std::exchange(running_, {});
  running_.begins = next;
  running_.minutes = 1;
  {
    std::lock_guard lock{mutex_};
    over.rows = usage_.take();
  }
  for (auto& [where, row] : over.rows)
    totals_.add(row);
  last_minute_ = over.rows;
  if (!of_.past)
    return;
  of_.past->expect();
  of_.system.spawn<caf::detached>(
    [past = of_.past, over = std::move(over)](caf::event_based_actor*) {
      if (auto kept = past->keep_expected(over); !kept)
        spdlog::warn("the numbers of a minute are not kept: {}",
                     kept.reason().detail);
    });
}

void numbers::end() {
  running_.rows = usage_.take();
  if (of_.past)
    (void)of_.past->keep(std::move(running_)); // nobody is left to tell
}

// -- looks at all queues ------------------------------------------------------

void numbers::begin_census() {
  auto now_us = of_.env.steady_us();
  if (now_us < next_census_us_ || counting_->load())
    return;
  struct led_group {
    uint32_t group;
    std::shared_ptr<const persistence::store> rows;
    domain::time_us now;
    std::shared_ptr<const census> before;
  };
  std::vector<led_group> led;
  for (uint32_t g = 0; g < of_.node.groups(); ++g) {
    auto& status = of_.node.status(g);
    if (!status.leads.load()) {
      seen_.erase(g);
      continue;
    }
    auto last = seen_.find(g);
    led.push_back({g, of_.node.rows(g),
                   of_.env.broker_us() + status.clock_ahead.load(),
                   last == seen_.end() ? nullptr : last->second});
  }
  if (led.empty())
    return;
  next_census_us_ = now_us + of_.census_every / 1us;
  *counting_ = true;
  auto look = [this, led = std::move(led), counting = counting_,
               post = io_thread_, &env = of_.env, now_us] {
    std::map<uint32_t, std::shared_ptr<const census>> found;
    try {
      for (auto& one : led)
        found[one.group] = std::make_shared<const census>(
          take_census(*one.rows, one.now, one.before.get()));
    } catch (const persistence::read_failure& failure) {
      spdlog::error("queue depths were not counted: {}", failure.what());
    }
    auto took = env.steady_us() - now_us;
    post([this, found = std::move(found), took, counting] {
      seen_ = found;
      std::lock_guard lock{mutex_};
      for (auto& [g, one] : found)
        for (auto& [where, row] : one->rows)
          usage_.see(where, row);
      next_census_us_ =
        std::max(next_census_us_, of_.env.steady_us() + took * census_rest);
      *counting = false;
    });
  };
  background_(std::move(look));
}

// -- the past -----------------------------------------------------------------

void numbers::read(const history_request& asked, const executor& reader,
                   std::function<void(node_history)> told) const {
  node_history out;
  out.hostname = of_.hostname;
  out.port = of_.port;
  for (auto& [g, one] : seen_)
    for (auto& [where, row] : one->rows)
      if (asked.takes(where) && (asked.groups || where.group.empty()))
        out.now[where] = row;
  auto running = running_;
  {
    std::lock_guard lock{mutex_};
    running.rows = usage_.rows();
  }
  if (earlier_ && earlier_->begins == running.begins) {
    auto all = *earlier_;
    all.add(running);
    all.minutes = 1;
    running = std::move(all);
  }
  if (!of_.past) {
    bucket_sum only{asked};
    only.add(running);
    out.periods = only.take();
    return told(std::move(out));
  }
  reader([past = of_.past, asked, running = std::move(running),
          out = std::move(out), told = std::move(told)]() mutable {
    out.periods = past->read(asked, running);
    told(std::move(out));
  });
}

} // namespace queen::net
