// Several tenants use the same names at once; each must see its own only.

#include "tests/sim/workloads/workloads.hpp"

namespace queen::sim {

namespace {

class tenants_workload : public workload {
  static constexpr uint8_t tenant_count = 3;

public:
  tenants_workload(world& in, workload_options what) : workload(in, what) {
    for (uint8_t n = 0; n < tenant_count; ++n) {
      auto its = what;
      its.tenant.bytes[15] = static_cast<uint8_t>(its.tenant.bytes[15] + n);
      parts_.push_back(queues(in, its));
      parts_.push_back(registers(in, its));
    }
  }
  void start() override {
    for (auto& p : parts_)
      p->start_again(calls_left() / (2 * tenant_count));
  }
  bool done() const override {
    return std::all_of(parts_.begin(), parts_.end(),
                       [](auto& p) { return p->done(); });
  }
  complaints check() override {
    complaints out;
    for (auto& p : parts_)
      add(out, p->check());
    return out;
  }

private:
  std::vector<std::unique_ptr<workload>> parts_;
};

} // namespace

std::unique_ptr<workload> tenants(world& in, const workload_options& what) {
  return std::make_unique<tenants_workload>(in, what);
}

} // namespace queen::sim
