#include "actors/replication/peer/peer_links.hpp"

#include <caf/send.hpp>

namespace queen::actors {

void peer_links::end(const link& which) {
  caf::anon_send_exit(which.who, caf::exit_reason::user_shutdown);
}

void peer_links::know(uint32_t group, const raft::members& all) {
  std::lock_guard lock{mutex_};
  if (closed_)
    return;
  groups_[group] = all;
  std::map<raft::node_id, raft::member> named;
  for (auto& [number, members] : groups_)
    for (auto& [id, member] : members)
      if (id != self_)
        named[id] = member;
  for (auto i = links_.begin(); i != links_.end();) {
    auto is = named.find(i->first);
    bool same = is != named.end() && is->second.raft == i->second.where.raft;
    if (same) {
      ++i;
      continue;
    }
    end(i->second);
    i = links_.erase(i);
  }
  for (auto& [id, member] : named)
    if (links_.count(id) == 0)
      links_.emplace(id, link{open_(id, member), member});
}

peer_link_actor peer_links::to(raft::node_id node) {
  std::lock_guard lock{mutex_};
  auto i = links_.find(node);
  if (i == links_.end()) {
    if (closed_)
      return {};
    i = links_.emplace(node, link{open_(node, {}), {}}).first;
  }
  return i->second.who;
}

std::map<raft::node_id, peer_link_actor> peer_links::all() {
  std::lock_guard lock{mutex_};
  std::map<raft::node_id, peer_link_actor> out;
  for (auto& [id, link] : links_)
    out.emplace(id, link.who);
  return out;
}

void peer_links::set_reachable(raft::node_id node, bool reachable) {
  const std::lock_guard lock{mutex_};
  if (const auto found = links_.find(node); found != links_.end())
    found->second.reachable = reachable;
}

bool peer_links::is_reachable(raft::node_id node) {
  const std::lock_guard lock{mutex_};
  const auto found = links_.find(node);
  return found == links_.end() || found->second.reachable;
}

void peer_links::record_keep_alive(uint32_t group, arrival received) {
  // Only a Raft actor that hangs lets this many accumulate.
  constexpr size_t records_max = 4096;
  const std::lock_guard lock{mutex_};
  if (auto& records = keep_alives_[group]; records.size() < records_max)
    records.push_back(std::move(received));
}

std::vector<peer_links::arrival> peer_links::take_keep_alives(uint32_t group) {
  std::vector<arrival> out;
  const std::lock_guard lock{mutex_};
  out.swap(keep_alives_[group]);
  return out;
}

void peer_links::close() {
  std::lock_guard lock{mutex_};
  closed_ = true;
  for (auto& [id, link] : links_)
    end(link);
  links_.clear();
}

} // namespace queen::actors
