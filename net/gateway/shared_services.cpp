#include "net/gateway/shared_services.hpp"

#include "net/api/response_cache.hpp"
#include "net/gateway/gateway.hpp"

namespace queen::net {

namespace {

// Threads for list and search queries.
constexpr size_t read_threads = 4;
// Further read-only queries are rejected with 429.
constexpr size_t queued_reads_max = 1024;

} // namespace

shared_services::shared_services(boost::asio::io_context& primary_io,
                                 const node_services& base,
                                 gateway_settings settings)
  : services_(base), settings_(std::move(settings)),
    placement_(base.node.groups(), settings_.pinned_tenants),
    budget_(std::make_shared<memory_budget>(settings_.admission.bytes_max)),
    primary_port_(std::make_shared<io_port>(primary_io)),
    health_(base.node, base.env, settings_.ready_lag),
    reads_(read_threads, queued_reads_max) {
  services_.submit = [this](auto command, auto timeout, auto on_reply) {
    primary_gateway().submit(std::move(command), timeout, std::move(on_reply));
  };
  services_.group_of = [this](const auto& tenant) {
    return placement_.group_of(tenant);
  };
  services_.load = [this] { return total_load(); };
  services_.post = [port = primary_port_](auto work) {
    port->post(std::move(work));
  };
  services_.read = [this](auto work) { reads_.submit({std::move(work)}); };
  services_.needs = std::make_shared<response_cache>(2 * domain::second_us,
                                                     600 * domain::second_us);
  services_.topologies =
    std::make_shared<response_cache>(domain::second_us, 10 * domain::second_us);
  services_.queue_lists =
    std::make_shared<response_cache>(domain::second_us, 10 * domain::second_us);
}

void shared_services::stop() {
  reads_.stop();
  primary_port_->close();
}

request_load shared_services::total_load() {
  gateways_.front()->publish_load();
  request_load total;
  for (const auto* source : gateways_) {
    const auto load = source->load();
    total.parked += load.parked;
    total.held += load.held;
    total.rejected += load.rejected;
  }
  return total;
}

} // namespace queen::net
