#include "tests/sim/workloads/workload.hpp"

#include "actors/domain/feature_levels.hpp"
#include "tests/sim/machine.hpp"

namespace queen::sim {

void workload::until_done() {
  for (auto latest = in_.now_us() + 300 * second;
       !done() && in_.now_us() < latest && in_.step();) {
  }
  if (!done())
    in_.complain("clients who work alone in the end are still busy");
}

bool workload::has_exact_acks() const {
  const auto group = in_.group_of(domain::list_queues{options_.tenant});
  if (auto* leader = in_.leader_of(group))
    has_exact_acks_ |=
      leader->node()->status(group).level >= feature::exact_effects;
  return has_exact_acks_;
}

domain::transaction workload::call(domain::request_kind kind) {
  domain::transaction out;
  out.request_id = in_.fresh_uuid();
  out.tenant = options_.tenant;
  out.kind = kind;
  return out;
}

domain::push_item workload::message(std::string queue, std::string partition,
                                    std::string id, std::string payload) {
  domain::push_item out;
  out.queue = std::move(queue);
  out.partition = std::move(partition);
  out.transaction_id = std::move(id);
  out.message_id = in_.fresh_uuid();
  if (payload.empty())
    payload.assign(options_.large ? size_t{1} << below(17) : 1, '1');
  out.payload = domain::slice::own(std::move(payload));
  return out;
}

std::vector<workload::stored>
workload::messages_of(const std::string& queue, const std::string& partition) {
  std::vector<stored> out;
  for (;;) {
    domain::fetch what;
    what.tenant = options_.tenant;
    what.entries.push_back({queue, partition, out.size(), 1 << 20});
    auto got = in_.insist(what);
    auto reply = std::get_if<domain::fetch_reply>(&got);
    if (!reply || reply->entries.at(0).records.empty())
      return out;
    for (auto& m : reply->entries[0].records)
      out.push_back(
        {std::string{m.transaction_id}, std::string{m.payload}, m.created_at});
  }
}

log_read workload::read_back(const std::string& queue,
                             const std::string& partition) {
  log_read out;
  for (auto& m : messages_of(queue, partition))
    out.records.push_back({out.records.size(), m.id, m.created_at});
  return out;
}

domain::kv_result workload::value_of(const std::string& ns,
                                     const std::string& key) {
  auto what = call(domain::request_kind::kv);
  domain::kv_op get;
  get.ns = ns;
  get.key = key;
  what.kv.push_back(std::move(get));
  auto got = in_.insist(std::move(what));
  auto reply = std::get_if<domain::transaction_reply>(&got);
  return reply ? reply->kv.at(0) : domain::kv_result{};
}

} // namespace queen::sim
