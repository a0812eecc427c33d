#include "cluster.hpp"

namespace queen::raft::testing {

members group_of(std::set<node_id> voters, std::set<node_id> learners) {
  members out;
  for (auto id : voters)
    out[id];
  for (auto id : learners)
    out[id].voter = false;
  return out;
}

members full_group(size_t size) {
  std::set<node_id> voters;
  for (node_id id = 1; id <= size; ++id)
    voters.insert(id);
  return group_of(voters);
}

cluster::cluster(members group, size_t size, uint64_t seed)
  : first_(std::move(group)), random_(seed) {
  for (node_id id = 1; id <= size; ++id)
    if (nodes_[id]; first_.count(id) == 1)
      at(id).base.members = first_;
  given.append_entries_max = 4; // small, so that windows and batches are met
  given.appends_in_flight_max = 3;
}

void cluster::remember(node_id id, hard_state state, std::vector<entry> log) {
  at(id).state = state;
  at(id).disk = std::move(log);
}

void cluster::wipe(node_id id) {
  crash(id);
  auto& n = at(id);
  n.state = {};
  n.origin = log_origin::unknown;
  n.disk.clear();
  n.base = {};
  if (first_.count(id) == 1)
    n.base.members = first_;
  n.nothing = true;
  std::erase_if(net, [id](auto& m) { return m.from == id || m.to == id; });
}

void cluster::start(node_id id) {
  auto& n = at(id);
  auto mine = given;
  mine.self = id;
  mine.seed = random_();
  n.applied.assign(committed().begin(),
                   committed().begin() + static_cast<ptrdiff_t>(n.base.index));
  seen.started(id, n.base.index + 1, n.disk);
  n.raft = std::make_unique<core>(
    mine, restored{n.state, n.base.index, n.base.term, n.base.members, n.disk,
                   0, n.nothing && n.state.term == 0, n.origin, n.set_aside});
  take(id);
}

void cluster::start_all() {
  for (auto& [id, n] : nodes_)
    start(id);
}

void cluster::lonely(node_id id) {
  raft(id).tick(given.election_ticks);
  (void)raft(id).take_output();
}

void cluster::crash(node_id id) {
  at(id).raft.reset();
  at(id).writing.clear();
  at(id).log_reads.clear();
  for (auto& s : shipments)
    if (s.to == id)
      s.installing = false;
}

members cluster::members_at(index_t index) const {
  for (; index > 0; --index)
    if (auto& e = committed()[index - 1]; e.kind == entry_kind::members)
      return *named(e);
  return first_;
}

void cluster::checkpoint(node_id id, index_t index) {
  auto& n = at(id);
  if (index <= n.base.index || index > n.base.index + n.disk.size())
    return;
  auto end = n.disk.begin() + static_cast<ptrdiff_t>(index - n.base.index);
  n.base = {index, std::prev(end)->term, members_at(index)};
  n.disk.erase(n.disk.begin(), end);
}

void cluster::heal() {
  cut_.clear();
  cut_links_.clear();
}

void cluster::take(node_id id) {
  auto& n = at(id);
  auto out = n.raft->take_output();
  seen.said(*n.raft, id, out);
  for (auto& m : out.appends)
    net.push_back(std::move(m));
  out.appends.clear();
  for (auto& e : out.committed) {
    if (e.index != n.applied.size() + 1)
      FAIL("a gap in what is applied, at " << e.index);
    n.applied.push_back(std::move(e));
  }
  out.committed.clear();
  for (auto& r : out.reads)
    n.reads.push_back(r);
  n.log_reads.insert(n.log_reads.end(), out.log_reads.begin(),
                     out.log_reads.end());
  for (auto to : out.needs_snapshot)
    shipments.push_back({id,
                         to,
                         {n.applied.size(), n.applied.back().term,
                          members_at(n.applied.size())}});
  if (out.state || !out.entries.empty() || !out.messages.empty())
    n.writing.push_back(std::move(out));
  if (!stalls_log_reads && !n.log_reads.empty())
    read_log(id);
}

void cluster::read_log(node_id id) {
  auto& n = at(id);
  const auto request = n.log_reads.front();
  n.log_reads.pop_front();
  std::optional<stored_entries> stored;
  // Like the real log, it never returns entry 1.
  if (const auto released = std::max<index_t>(n.base.index, 1);
      request.first > released) {
    auto offset = request.first - n.base.index - 1;
    stored = {
      released, offset == 0 ? n.base.term : n.disk.at(offset - 1).term, {}};
    for (size_t size = 0;
         n.base.index + offset < request.last && size < request.bytes_max;
         ++offset)
      size += payload_bytes(stored->entries.emplace_back(n.disk.at(offset)));
    for (const auto& e : n.disk)
      if (e.index >= request.first)
        stored->backlog_bytes += payload_bytes(e);
    entries_from_disk += stored->entries.size();
  }
  n.raft->entries_read(request, std::move(stored));
  take(id);
}

void cluster::sync(node_id id) {
  auto& n = at(id);
  auto out = std::move(n.writing.front());
  n.writing.pop_front();
  if (out.state) {
    n.state = *out.state;
    n.origin = out.origin;
  }
  for (auto& e : out.entries) {
    n.disk.resize(e.index - n.base.index - 1);
    seen.wrote(n.disk.empty() ? n.base.term : n.disk.back().term, e);
    n.disk.push_back(e);
  }
  for (auto& m : out.messages)
    net.push_back(std::move(m));
  if (out.state)
    n.raft->persisted_state();
  if (!out.entries.empty())
    n.raft->persisted(out.entries.back().term, out.entries.back().index);
  take(id);
}

void cluster::drop(size_t which) {
  net.erase(net.begin() + static_cast<ptrdiff_t>(which));
}

void cluster::deliver(size_t which) {
  auto m = std::move(net[which]);
  drop(which);
  if (cut_.count(m.from) || cut_.count(m.to) ||
      cut_links_.count({m.from, m.to}) || !up(m.to))
    return;
  raft(m.to).step(m, up(m.from) ? raft(m.from).recovery().data()
                                : data_status{at(m.from).origin});
  take(m.to);
}

bool cluster::ship(size_t which, bool works) {
  auto& s = shipments[which];
  auto [from, to, what, installing] = s;
  if (up(to) && works && !installing && raft(to).install(what.index, what.term))
    return !(s.installing = true);
  shipments.erase(shipments.begin() + static_cast<ptrdiff_t>(which));
  bool installs = up(to) && installing;
  if (installs) {
    auto& n = at(to);
    while (!n.writing.empty())
      sync(to);
    n.base = what;
    n.disk.clear();
    n.applied.assign(committed().begin(),
                     committed().begin() + static_cast<ptrdiff_t>(what.index));
    seen.replaced(to, what.index);
    n.raft->installed(what.index, what.term, what.members);
    take(to);
  }
  if (up(from))
    raft(from).snapshot_sent(to, installs || works ? what.index : 0);
  return installs;
}

void cluster::settle() {
  for (size_t bound = 0; bound < 100000; ++bound) {
    bool idle = true;
    for (auto& [id, n] : nodes_)
      while (n.raft && !n.writing.empty()) {
        idle = false;
        sync(id);
      }
    if (!net.empty()) {
      idle = false;
      deliver(0);
    } else if (!shipments.empty()) {
      idle = false;
      ship(0);
    }
    if (idle)
      return;
  }
  FAIL("the cores never stop talking");
}

void cluster::tick(node_id id, uint32_t count) {
  raft(id).tick(count);
  take(id);
}

void cluster::run(size_t ticks) {
  for (; ticks > 0; --ticks) {
    for (auto& [id, n] : nodes_)
      if (n.raft)
        tick(id);
    settle();
  }
}

void cluster::expire(node_id id) {
  for (int i = 0; i < 20 && raft(id).role() != role::candidate; ++i)
    tick(id);
}

void cluster::elect(node_id id) {
  for (auto& [other, n] : nodes_) // they no longer hear the old leader
    if (other != id && n.raft && !n.raft->is_leader())
      for (uint32_t i = 0; i < given.election_ticks; ++i)
        n.raft->tick();
  for (auto& [other, n] : nodes_)
    if (other != id && n.raft && n.raft->role() != role::candidate)
      take(other);
  expire(id);
  settle();
}

void cluster::read(node_id id) {
  seen.asked(++reads_);
  REQUIRE(raft(id).read(reads_));
  take(id);
}

index_t cluster::write(node_id id, std::string text) {
  auto index = raft(id).propose(bytes(std::move(text)));
  REQUIRE(index);
  take(id);
  run(3);
  return *index;
}

node_id cluster::leader() {
  node_id found = 0;
  for (auto& [id, n] : nodes_)
    if (n.raft && n.raft->is_leader() &&
        (found == 0 || n.raft->term() > raft(found).term()))
      found = id;
  return found;
}

} // namespace queen::raft::testing
