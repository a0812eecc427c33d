// Nodes lose their vote, leave the cluster, and come back, while others work.

#include "tests/sim/machine.hpp"
#include "tests/sim/workloads/workloads.hpp"

namespace queen::sim {

using domain::members_change;

namespace {

class members_workload : public workload {
  static constexpr uint32_t calls_a_round = 25;
  static constexpr int tries_at_the_end = 60;

public:
  using workload::workload;

  void start() override {
    if (in_.nodes() > 2)
      for (uint32_t g = 0; g < in_.groups(); ++g)
        work(g);
  }

  complaints check() override {
    complaints out;
    // The previous release cannot rejoin a group that was raised meanwhile.
    for (uint64_t id = 1; id <= in_.nodes(); ++id)
      if (in_.at_node(id).runs_previous_release())
        in_.crash(id, second / 10);
    in_.run_until(in_.now_us() + second);
    for (uint32_t g = 0; g < in_.groups(); ++g) {
      bool whole = false;
      for (int n = 0; n < tries_at_the_end && !whole; ++n) {
        for (uint64_t id = 1; id <= in_.nodes(); ++id)
          come_back(g, id);
        in_.run_until(in_.now_us() + second);
        auto got = in_.insist(change(g, members_change::none, {}));
        auto reply = std::get_if<domain::members_reply>(&got);
        whole = reply && voters(*reply) == in_.nodes();
      }
      if (!whole)
        out.push_back("group " + std::to_string(g) +
                      " does not get all of its voters back");
    }
    return out;
  }

private:
  static size_t voters(const domain::members_reply& of) {
    auto& all = of.groups.at(0).members;
    return static_cast<size_t>(
      std::count_if(all.begin(), all.end(), [](auto& m) { return m.voter; }));
  }

  domain::change_members change(uint32_t group, members_change kind,
                                std::vector<uint64_t> ids) const {
    domain::change_members out;
    out.tenant.bytes[15] = static_cast<uint8_t>(group);
    out.kind = kind;
    if (kind == members_change::add_learner)
      out.raft = in_.address_of(ids.front());
    out.ids = std::move(ids);
    return out;
  }

  // Refusals are as good as anything: whoever leads knows better.
  client work(uint32_t group) {
    client_scope here{*this};
    for (auto rounds = options_.calls / calls_a_round; rounds > 0; --rounds) {
      auto out = 1 + below(in_.nodes());
      std::vector<uint64_t> one(1, out), others;
      for (uint64_t id = 1; id <= in_.nodes(); ++id)
        if (id != out)
          others.push_back(id);
      co_await in_.ask(change(group, members_change::set_voters, others));
      co_await pause(second);
      if (below(2)) {
        in_.note_removal(group, out, never);
        co_await in_.ask(change(group, members_change::remove, one));
        in_.note_removal(group, out, in_.now_us());
        co_await pause(second);
      }
      co_await in_.ask(change(group, members_change::add_learner, one));
      co_await pause(second / 2);
      co_await in_.ask(change(group, members_change::promote, one));
      co_await pause(second);
    }
    // Others may still be at work, and most nodes may have left.
    for (uint64_t id = 1; id <= in_.nodes(); ++id) {
      come_back(group, id);
      co_await pause(second);
    }
  }

  client come_back(uint32_t group, uint64_t id) {
    client_scope here{*this};
    std::vector<uint64_t> one(1, id);
    co_await in_.ask(change(group, members_change::add_learner, one));
    co_await in_.ask(change(group, members_change::promote, one));
  }
};

} // namespace

std::unique_ptr<workload> members(world& in, const workload_options& what) {
  return std::make_unique<members_workload>(in, what);
}

} // namespace queen::sim
