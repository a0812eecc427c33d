#include "net/api/groups/gather_holds.hpp"

#include "actors/flow/flow_holds.hpp"
#include "actors/node/node.hpp"

namespace queen::net {

namespace {

constexpr std::chrono::milliseconds holds_timeout{2000};

/// Used on the I/O thread until the last reply has arrived.
struct holds_gathering {
  const node_services& services;
  domain::uuid tenant;
  std::vector<policy_owner> owners;
  std::function<void(const gathered_holds&)> on_done;
  gathered_holds holds = {};
  size_t replies = 0;
};

void request_holds(const std::shared_ptr<holds_gathering>& gathering) {
  for (const auto& owner : gathering->owners) {
    auto on_reply = [gathering, owner](const domain::reply& reply) {
      if (const auto* view = std::get_if<domain::flow_reply>(&reply))
        gathering->holds.emplace(owner, *view);
      if (++gathering->replies == gathering->owners.size())
        gathering->services.read(
          [gathering] { gathering->on_done(gathering->holds); });
    };
    gathering->services.submit(
      std::make_shared<const domain::command>(actors::flow_holds::request(
        gathering->tenant, owner.group, owner.queue)),
      holds_timeout, std::move(on_reply));
  }
}

} // namespace

void gather_holds(const node_services& services, const domain::uuid& tenant,
                  std::vector<policy_owner> owners,
                  std::function<void(const gathered_holds&)> on_done) {
  if (owners.empty() ||
      services.node.status(services.group_of(tenant)).leader.load() == 0)
    return on_done({});
  owners.resize(std::min(owners.size(), gathered_holds_max));
  auto gathering = std::make_shared<holds_gathering>(
    holds_gathering{services, tenant, std::move(owners), std::move(on_done)});
  services.post([gathering] { request_holds(gathering); });
}

} // namespace queen::net
