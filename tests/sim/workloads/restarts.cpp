// A rolling restart as documented: an operator stops and starts one node at a
// time, and continues when it reports healthy. Clients must not notice.

#include "tests/sim/machine.hpp"
#include "tests/sim/workloads/workloads.hpp"

namespace queen::sim {

namespace {

class restarts_workload : public workload {
  // Two election timeouts.
  static constexpr int64_t response_max_us = 2 * second;
  static constexpr int64_t down_us = 3 * second;
  static constexpr int64_t healthy_within_us = 60 * second;
  static constexpr size_t payload_bytes = 2000;

public:
  using workload::workload;

  // Runs only when there are no other faults.
  void start() override {
    if (!in_.calm(in_.now_us()) || in_.nodes() < 3 || in_.members_change())
      return;
    for (raft::node_id id = 1; id <= in_.nodes(); ++id)
      if (!in_.at_node(id).up() || in_.at_node(id).foreign())
        return;
    rolling_ = true;
    operate();
  }

  complaints check() override { return std::move(failures_); }

private:
  bool all_healthy() const {
    for (raft::node_id id = 1; id <= in_.nodes(); ++id)
      if (in_.at_node(id).up() && !in_.at_node(id).healthy())
        return false;
    return true;
  }

  client operate() {
    client_scope scope{*this};
    // A node that lost its disk may not have caught up yet. If it restarted
    // meanwhile, its group may need five election timeouts to serve again.
    for (auto deadline = in_.now_us() + healthy_within_us;
         !all_healthy() && in_.now_us() < deadline;)
      co_await in_.sleep(second / 10);
    if (!all_healthy())
      failures_.push_back("a node is not healthy a minute after the faults");
    push();
    for (raft::node_id id = 1; id <= in_.nodes(); ++id) {
      if (!in_.at_node(id).up())
        continue;
      in_.stop(id, down_us);
      auto deadline = in_.now_us() + healthy_within_us;
      // Wait for it to stop, and then to come back.
      do
        co_await in_.sleep(second / 10);
      while ((in_.at_node(id).stopping() || !in_.at_node(id).healthy()) &&
             in_.now_us() < deadline);
      if (!in_.at_node(id).healthy())
        failures_.push_back("node " + std::to_string(id) +
                            " is not healthy a minute after its restart");
    }
    rolling_ = false;
  }

  client push() {
    client_scope scope{*this};
    while (rolling_) {
      auto request = call(domain::request_kind::push);
      request.pushes.push_back(
        message("rolling", "p" + std::to_string(below(3)), fresh_name("m"),
                std::string(payload_bytes, '1')));
      auto response = co_await in_.ask(std::move(request));
      // A stopped node refuses at once, and the client tries another.
      if (response.when.answered - response.when.asked > response_max_us)
        failures_.push_back("a push in a rolling restart took from " +
                            std::to_string(response.when.asked) + " to " +
                            std::to_string(response.when.answered) + " us");
      co_await pause(40'000);
    }
  }

  bool rolling_ = false;
  complaints failures_;
};

} // namespace

std::unique_ptr<workload> restarts(world& cluster,
                                   const workload_options& options) {
  return std::make_unique<restarts_workload>(cluster, options);
}

} // namespace queen::sim
