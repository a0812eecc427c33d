// What the io threads of a node have in common: settings, the memory budget,
// the read executor, health reporting and the services of node tasks. Built
// before the threads start; each accessor says which threads may use it.

#pragma once

#include "actors/node/admission/admission.hpp"
#include "actors/protocol/tenant_placement.hpp"
#include "net/api/diagnostics/clock.hpp"
#include "net/gateway/health_reporter.hpp"
#include "net/gateway/io_port.hpp"
#include "net/gateway/read_executor.hpp"

namespace queen::net {

class gateway;

/// Advances the manual clock. The callback may run on any thread.
using clock_advancer =
  std::function<void(clock_step, std::function<void(clock_state)>)>;

struct gateway_settings {
  limits bounds;
  actors::tenant_placement::pinned_tenants pinned_tenants;
  actors::admission_limits admission;
  uint32_t disk_high_percent = 85;
  std::chrono::milliseconds ready_lag{5000};
};

class shared_services {
public:
  /// `primary_io` runs node tasks and must outlive this object. The functions
  /// and caches of `base` are filled in here.
  shared_services(boost::asio::io_context& primary_io,
                  const node_services& base, gateway_settings settings);
  ~shared_services() { stop(); }
  shared_services(const shared_services&) = delete;
  shared_services& operator=(const shared_services&) = delete;

  /// Only before the threads start. The first gateway must be the one on the
  /// primary thread: it submits the node's own commands.
  void add_gateway(gateway& added) { gateways_.push_back(&added); }
  void set_clock_advancer(clock_advancer advance) {
    advance_clock_ = std::move(advance);
  }
  /// Cancels all reads and drops work that is posted later.
  void stop();

  // -- any thread -------------------------------------------------------------
  const node_services& services() const { return services_; }
  const gateway_settings& settings() const { return settings_; }
  const actors::tenant_placement& placement() const { return placement_; }
  const std::shared_ptr<memory_budget>& budget() const { return budget_; }
  const std::shared_ptr<actors::workload_monitor>& workloads() const {
    return workloads_;
  }
  read_executor& reads() { return reads_; }
  /// Empty unless the clock is manual.
  const clock_advancer& advance_clock() const { return advance_clock_; }

  // -- the primary thread -----------------------------------------------------
  health_reporter& health() { return health_; }
  gateway& primary_gateway() { return *gateways_.front(); }

private:
  request_load total_load();

  node_services services_;
  gateway_settings settings_;
  actors::tenant_placement placement_;
  std::shared_ptr<memory_budget> budget_;
  std::shared_ptr<actors::workload_monitor> workloads_ =
    std::make_shared<actors::workload_monitor>();
  std::shared_ptr<io_port> primary_port_;
  health_reporter health_;
  clock_advancer advance_clock_;
  std::vector<gateway*> gateways_;
  read_executor reads_;
};

} // namespace queen::net
