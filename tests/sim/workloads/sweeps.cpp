// Locks and keys that live for a second, and so expire during the next burst
// and the janitor's next sweep. Meanwhile owners extend the locks, keys are
// deleted, and watches begin.

#include "tests/sim/workloads/bursts.hpp"

namespace queen::sim {

namespace {

class sweeps_workload : public burst_workload {
  static constexpr const char* locks_space = "queen-locks";

public:
  using burst_workload::burst_workload;

private:
  int64_t begin_round() override {
    ++round_;
    return until_janitor_step();
  }

  // A namespace is written in one round, and first watched in the next.
  domain::command next_request() override {
    switch (below(8)) {
    case 0:
      return write(domain::kv_op_kind::put, round_ + 1);
    case 1:
      return write(domain::kv_op_kind::erase, round_);
    case 2:
      return watch(space_of(round_));
    case 3:
      return watch(locks_space);
    default:
      return acquire();
    }
  }

  static std::string space_of(uint32_t round) {
    return "round" + std::to_string(round);
  }

  domain::transaction write(domain::kv_op_kind kind, uint32_t round) {
    auto out = call(domain::request_kind::kv);
    auto& op = out.kv.emplace_back();
    op.kind = kind;
    op.ns = space_of(round);
    op.key = "key";
    op.value = domain::slice::own("1");
    op.ttl_seconds = between(0, 1);
    return out;
  }

  domain::watch_keys watch(const std::string& ns) {
    domain::watch_keys out;
    out.tenant = options_.tenant;
    out.ns = ns;
    if (ns == locks_space)
      out.prefix = any_name("lock", 3);
    out.timeout_ms = 1000;
    return out;
  }

  domain::transaction acquire() {
    auto out = call(domain::request_kind::kv);
    auto& op = out.kv.emplace_back();
    op.ns = locks_space;
    op.key = any_name("lock", 3);
    auto& lock = op.lock.emplace();
    lock.kind = domain::lock_kind::acquire;
    lock.owner = "owner";
    lock.ttl_seconds = 1;
    return out;
  }

  uint32_t round_ = 0;
};

} // namespace

std::unique_ptr<workload> sweeps(world& cluster,
                                 const workload_options& options) {
  return std::make_unique<sweeps_workload>(cluster, options);
}

} // namespace queen::sim
