#include "net/sdk/cpp/src/node_selector.hpp"

#include <algorithm>
#include <optional>

namespace queen::sdk {

constexpr std::chrono::seconds probe_patience{2};

node_selector::node_selector(const client_options& options)
  : options_(options) {
  for (auto& url : options.urls) {
    auto servers = http::read_servers(url);
    if (!servers)
      throw std::invalid_argument(servers.reason().detail);
    servers_.insert(servers_.end(), servers->begin(), servers->end());
  }
  if (servers_.empty())
    throw std::invalid_argument("a client needs the URL of a broker");
  is_down_.resize(servers_.size());
  liveness_.resize(servers_.size());
  leaders_ = leader_table{servers_.size()};
}

node_selector::~node_selector() {
  {
    std::lock_guard lock{mutex_};
    closing_ = true;
  }
  changed_.notify_one();
  if (prober_.joinable())
    prober_.join();
}

http::connection node_selector::connect(size_t node) const {
  return {servers_.at(node),
          {.insecure = options_.insecure, .ca_file = options_.ca_file}};
}

size_t node_selector::choose(const std::string& caller) {
  std::lock_guard lock{mutex_};
  for (auto node : leaders_.preferred(caller, steady::now()))
    if (!is_down_[node])
      return node;
  for (size_t i = 0; i < size(); ++i)
    if (auto node = (current_ + i) % size(); !is_down_[node])
      return current_ = node;
  return current_;
}

size_t node_selector::after(size_t node, const std::vector<size_t>& excluded) {
  const std::lock_guard lock{mutex_};
  std::optional<size_t> first_down;
  for (size_t i = 1; i <= size(); ++i) {
    const auto next = (node + i) % size();
    if (std::ranges::contains(excluded, next))
      continue;
    if (!is_down_[next])
      return next;
    first_down = first_down.value_or(next);
  }
  return first_down.value_or(node);
}

void node_selector::report(size_t node, bool is_up) {
  if (size() == 1)
    return;
  std::lock_guard lock{mutex_};
  is_down_[node] = !is_up;
  if (is_up)
    return;
  if (node == current_) // if all are down, they take turns
    current_ = (node + 1) % size();
  start_prober();
}

void node_selector::observe(size_t node, const std::string& caller,
                            const http::request& request,
                            const http::response& response) {
  const auto id = response.header("queen-node");
  if (size() == 1) {
    if (!id.empty())
      has_one_address_ = true;
    return;
  }
  const auto leader = response.header("queen-leader");
  const auto now = steady::now();
  std::unique_lock lock{mutex_};
  if (auto sent = request.headers.find("Authorization");
      sent != request.headers.end())
    authorization_ = sent->second;
  if (response.status != 0)
    liveness_[node].checked_at = now;
  if (!id.empty() && leaders_.record_node(node, id, now) &&
      !std::exchange(has_warned_of_balancer_, true)) {
    lock.unlock(); // the application's logger may use the client
    options_.logger(
      "one of several URLs has reached different nodes; if it is a load "
      "balancer, a request to a frozen node waits for its timeout, so give "
      "either the nodes' URLs or a single load balancer's");
    lock.lock();
  }
  if (leader.empty())
    return;
  // The new leader may have failed a request during its election.
  if (leaders_.record_leader(caller, leader))
    for (size_t other = 0; other < size(); ++other)
      if (is_down_[other])
        request_probe(other);
  for (auto due : leaders_.take_due_probes(now))
    request_probe(due);
}

bool node_selector::should_move(size_t node, const std::string& caller) {
  std::lock_guard lock{mutex_};
  auto leader = leaders_.better_node(node, caller, steady::now());
  return leader && !is_down_[*leader];
}

bool node_selector::is_silent(size_t node, steady::time_point sent_at) {
  constexpr std::chrono::seconds quiet_max{2};
  std::lock_guard lock{mutex_};
  auto& state = liveness_[node];
  if (state.found_silent_at > sent_at)
    return true;
  if (!state.is_suspected &&
      steady::now() - std::max(sent_at, state.checked_at) >= quiet_max) {
    state.is_suspected = true;
    start_prober();
    changed_.notify_one();
  }
  return false;
}

void node_selector::start_prober() {
  if (!prober_.joinable())
    prober_ = std::thread{[this] { run_probes(); }};
}

void node_selector::request_probe(size_t node) {
  requested_probes_.insert(node);
  start_prober();
  changed_.notify_one();
}

http::failover::health
node_selector::probe(size_t node, std::unique_lock<std::mutex>& lock) {
  http::request request{"GET", "/health", {}, options_.headers};
  request.patience = probe_patience;
  request.stop = &closing_;
  if (!authorization_.empty())
    request.headers["Authorization"] = authorization_;
  lock.unlock();
  const auto started = steady::now();
  const auto response = connect(node).send(request);
  const bool timed_out =
    response.status == 0 && steady::now() - started >= probe_patience;
  lock.lock();
  return http::failover::health_of(timed_out, response.status,
                                   !is_foreign(request, response));
}

void node_selector::check_suspect(size_t node,
                                  std::unique_lock<std::mutex>& lock) {
  const auto started = steady::now();
  const bool is_stuck = probe(node, lock) == http::failover::health::silent;
  bool has_alternative = false;
  for (size_t i = 1; is_stuck && !has_alternative && i < size(); ++i)
    has_alternative =
      probe((node + i) % size(), lock) == http::failover::health::healthy;
  auto& state = liveness_[node];
  if (has_alternative && state.checked_at < started) {
    state.found_silent_at = steady::now();
    is_down_[node] = true;
  }
  state.checked_at = steady::now();
  state.is_suspected = false;
}

void node_selector::run_probes() {
  constexpr std::chrono::seconds interval{5};
  std::unique_lock lock{mutex_};
  while (!closing_) {
    changed_.wait_for(lock, interval, [this] {
      return closing_ || !requested_probes_.empty() ||
             std::ranges::any_of(liveness_, &liveness::is_suspected);
    });
    for (size_t node = 0; node < size() && !closing_; ++node) {
      if (liveness_[node].is_suspected)
        check_suspect(node, lock);
      if (requested_probes_.erase(node) == 0 && !is_down_[node])
        continue;
      const bool is_healthy =
        probe(node, lock) == http::failover::health::healthy;
      is_down_[node] = !is_healthy;
      leaders_.record_probe(node, is_healthy);
    }
  }
}

} // namespace queen::sdk
