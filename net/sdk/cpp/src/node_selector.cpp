#include "net/sdk/cpp/src/node_selector.hpp"

namespace queen::sdk {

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
}

node_selector::~node_selector() {
  {
    std::lock_guard lock{mutex_};
    closing_ = true;
  }
  closed_.notify_one();
  if (prober_.joinable())
    prober_.join();
}

http::connection node_selector::connect(size_t node) const {
  return {servers_.at(node),
          {.insecure = options_.insecure, .ca_file = options_.ca_file}};
}

size_t node_selector::current() {
  std::lock_guard lock{mutex_};
  for (size_t i = 0; i < size(); ++i)
    if (auto node = (current_ + i) % size(); !is_down_[node])
      return current_ = node;
  return current_;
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
  if (!prober_.joinable())
    prober_ = std::thread{[this] { probe_down_nodes(); }};
}

void node_selector::probe_down_nodes() {
  constexpr std::chrono::seconds interval{5};
  http::request probe{"GET", "/health", {}, options_.headers};
  probe.patience = std::chrono::seconds{2};
  probe.stop = &closing_;
  std::unique_lock lock{mutex_};
  while (!closed_.wait_for(lock, interval, [this] { return closing_.load(); }))
    for (size_t node = 0; node < size(); ++node) {
      if (!is_down_[node])
        continue;
      lock.unlock();
      auto response = connect(node).send(probe);
      lock.lock();
      if (response.status == 200 && http::is_json(response.body))
        is_down_[node] = false;
    }
}

} // namespace queen::sdk
