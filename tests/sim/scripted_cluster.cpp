#include "tests/sim/scripted_cluster.hpp"

#include "actors/domain/operations.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/network.hpp"

namespace queen::sim {

scripted_cluster::scripted_cluster(const world::options& options)
  : cluster{options} {
  cluster.wires().keep_order(true);
  settle();
}

bool scripted_cluster::eventually(const std::function<bool()>& holds,
                                  int64_t limit_us) {
  const auto deadline = cluster.now_us() + limit_us;
  while (!holds() && cluster.now_us() < deadline)
    wait(second / 10);
  return holds();
}

void scripted_cluster::settle(int64_t limit_us) {
  const auto is_settled = [this] {
    for (uint32_t group = 0; group < cluster.groups(); ++group)
      if (cluster.leader_of(group) != &node(1 + group))
        return false;
    for (raft::node_id id = 1; id <= cluster.nodes(); ++id)
      if (!node(id).healthy())
        return false;
    return true;
  };
  if (!eventually(is_settled, limit_us))
    cluster.complain(
      "a node is unhealthy, or a preferred leader does not lead");
  wait(second);
}

void scripted_cluster::restart(raft::node_id id) {
  cluster.switch_off(id);
  cluster.switch_on(id);
  settle();
}

void scripted_cluster::configure(const std::vector<raft::node_id>& ids,
                                 const actors::shared_settings& settings) {
  for (const auto id : ids) {
    node(id).set_shared_settings(settings);
    restart(id);
  }
}

void scripted_cluster::limit_bandwidth(int64_t bytes_per_second,
                                       int64_t until_us) {
  for (raft::node_id from = 1; from <= cluster.nodes(); ++from)
    for (raft::node_id to = 1; to <= cluster.nodes(); ++to)
      cluster.wires().limit_bandwidth(from, to, bytes_per_second, until_us);
}

std::string scripted_cluster::push(raft::node_id entry, size_t bytes,
                                   const char* queue) {
  return outcome(entry, [&] {
    domain::transaction request;
    request.request_id = cluster.fresh_uuid();
    auto& item = request.pushes.emplace_back();
    item.queue = queue;
    item.partition = "only";
    item.message_id = cluster.fresh_uuid();
    item.payload = domain::slice::own(std::string(bytes, '1'));
    return request;
  });
}

std::string scripted_cluster::read(raft::node_id entry) {
  return outcome(entry, [&] {
    domain::transaction request;
    request.request_id = cluster.fresh_uuid();
    request.kind = domain::request_kind::kv;
    auto& get = request.kv.emplace_back();
    get.ns = "accounts";
    get.key = "a";
    return request;
  });
}

client scripted_cluster::send(domain::command command, raft::node_id entry) {
  response_ = co_await cluster.ask(std::move(command), entry);
}

// Simulated clients hang up now and then.
std::string
scripted_cluster::outcome(raft::node_id entry,
                          const std::function<domain::command()>& make) {
  for (int attempt = 0; attempt < 5; ++attempt) {
    response_.reset();
    send(make(), entry);
    while (!response_ && cluster.step()) {
    }
    if (!response_ || !response_->reply)
      continue;
    if (const auto* failure = response_->as<error>())
      return std::string{to_string(failure->code)} + ": " + failure->detail;
    return response_->end() == fate::done ? "ok" : "rolled back";
  }
  return "no response";
}

} // namespace queen::sim
