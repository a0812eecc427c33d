// Lists the actors of random nodes continuously while the queue workload runs.
// Every inspection must finish, and the queue workload's checks must still
// pass.

#include "actors/diagnostics/inspection/actor_list.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/workloads/workloads.hpp"

namespace queen::sim {

namespace {

class inspections_workload : public workload {
  // An inspection may take a second, and much longer on a slow node.
  static constexpr int64_t inspection_max_us = 20 * second;

public:
  inspections_workload(world& cluster, const workload_options& options)
    : workload(cluster, options), work_(queues(cluster, options)) {}

  void start() override {
    work_->start_again(calls_left());
    inspect();
  }
  bool done() const override { return work_->done() && workload::done(); }
  complaints check() override {
    auto out = work_->check();
    out.insert(out.end(), failures_.begin(), failures_.end());
    return out;
  }

private:
  static actors::inspected_node inspection_target(actors::node& node,
                                                  caf::actor_system& system) {
    actors::inspected_node out;
    out.system = &system;
    out.core = node.core_actors();
    for (uint32_t g = 0; g < node.groups(); ++g)
      out.groups.push_back(node.tenant_group_of(g));
    return out;
  }

  client inspect() {
    client_scope scope{*this};
    while (!work_->done()) {
      co_await pause(second);
      auto id = static_cast<raft::node_id>(1 + below(in_.nodes()));
      auto& target = in_.at_node(id);
      if (!target.node())
        continue;
      const auto life = target.life();
      auto ended = std::make_shared<bool>(false);
      auto listed = std::make_shared<size_t>(0);
      actors::actor_query query;
      query.limit = 1 + below(100);
      actors::list_actors(inspection_target(*target.node(), target.system()),
                          query,
                          [ended, listed](const actors::actor_page& page) {
                            *listed = page.actors.size();
                            *ended = true;
                          });
      const auto deadline = in_.now_us() + inspection_max_us;
      while (!*ended && target.node() && target.life() == life &&
             in_.now_us() < deadline)
        co_await in_.sleep(10'000);
      bool alive = target.node() && target.life() == life;
      if (alive && !*ended)
        failures_.push_back("a look at node " + std::to_string(id) +
                            " has not ended");
      else if (alive && *listed == 0)
        failures_.push_back("node " + std::to_string(id) + " shows no actor");
    }
  }

  std::unique_ptr<workload> work_;
  complaints failures_;
};

} // namespace

std::unique_ptr<workload> inspections(world& cluster,
                                      const workload_options& options) {
  return std::make_unique<inspections_workload>(cluster, options);
}

} // namespace queen::sim
