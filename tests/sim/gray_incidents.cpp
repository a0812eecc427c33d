#include "tests/sim/gray_incidents.hpp"

#include "actors/domain/operations.hpp"
#include "actors/protocol/tenant_guard.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/network.hpp"
#include "tests/sim/scripted_cluster.hpp"

#include <algorithm>

namespace queen::sim {

namespace {

class gray_incidents : private scripted_cluster {
public:
  gray_incidents(const world::options& options, uint64_t seed)
    : scripted_cluster(options), random_(seed), keeps_log_(options.keeps_log) {}

  report run();

private:
  using node_ids = std::vector<raft::node_id>;

  void send_large_request();
  void elect_on_slow_links();
  void block_dialing();
  void import_beyond_disk();
  void push_beyond_needed_member(raft::node_id member, uint64_t bytes);
  void fill_leader_disk();
  void change_pin();
  void enable_tenancy();
  void isolate_patient_leader();

  uint64_t between(uint64_t least, uint64_t most) {
    return least + random_() % (most - least + 1);
  }
  raft::node_id any_node() { return between(1, cluster.nodes()); }
  size_t minority() const { return cluster.nodes() / 2; }
  /// So many different nodes, in random order.
  node_ids draw_nodes(size_t count, raft::node_id except = 0);
  actors::shared_settings pinned_to(uint32_t group) const {
    return {{cluster.groups(), {{domain::transaction{}.tenant, group}}}};
  }
  uint64_t term_at(raft::node_id id) {
    return node(id).node()->status(group_).term;
  }
  void expect(bool holds, const std::string& violation) {
    if (!holds)
      cluster.complain(incident_ + ": " + violation);
  }
  void expect_push(raft::node_id entry, const std::string& expected = "ok",
                   size_t bytes = 8, const char* queue = "orders");

  std::mt19937_64 random_;
  const bool keeps_log_;
  /// The Raft group of the tenant, and its leader between incidents.
  const uint32_t group_ = cluster.group_of(domain::transaction{});
  const raft::node_id leader_ = 1 + group_;
  std::string incident_;
  bool has_data_ = false;
};

gray_incidents::node_ids gray_incidents::draw_nodes(size_t count,
                                                    raft::node_id except) {
  node_ids ids;
  while (ids.size() < count)
    if (const auto id = any_node();
        id != except && std::count(ids.begin(), ids.end(), id) == 0)
      ids.push_back(id);
  return ids;
}

void gray_incidents::expect_push(raft::node_id entry,
                                 const std::string& expected, size_t bytes,
                                 const char* queue) {
  const auto actual = push(entry, bytes, queue);
  expect(expected == "ok" ? actual == expected
                          : actual.find(expected) != std::string::npos,
         "a push at node " + std::to_string(entry) + " got \"" + actual +
           "\" instead of \"" + expected + "\"");
}

void gray_incidents::send_large_request() {
  auto stopped = draw_nodes(1 + between(0, minority()), leader_);
  const auto follower = stopped.back();
  stopped.pop_back();
  for (const auto id : stopped)
    cluster.switch_off(id);
  wait(5 * second); // another group may need a leader
  const auto term = term_at(leader_);
  const auto bytes_per_second = between(10'000, 30'000);
  const auto bytes = between(bytes_per_second, 4 * bytes_per_second);
  limit_bandwidth(static_cast<int64_t>(bytes_per_second));
  expect_push(between(0, 1) ? leader_ : follower, "ok", bytes);
  expect_push(follower);
  expect(term_at(follower) == term, "it caused an election");
}

// After the leader has stopped, a majority includes members that lack the
// entry.
void gray_incidents::elect_on_slow_links() {
  const auto behind = draw_nodes(minority(), leader_);
  for (const auto id : behind)
    cluster.switch_off(id);
  expect_push(leader_, "ok", between(40'000, 100'000));
  cluster.switch_off(leader_);
  limit_bandwidth(10'000);
  for (const auto id : behind)
    cluster.switch_on(id);
  raft::node_id elected = 0;
  const auto has_leader = [&] {
    elected = node(behind.front()).node()->status(group_).leader;
    return elected != 0 && elected != leader_;
  };
  if (!eventually(has_leader))
    return expect(false, "no leader was elected");
  const auto term = term_at(elected);
  expect(eventually([&] { return cluster.leader_of(group_) != nullptr; },
                    120 * second) &&
           term_at(elected) == term,
         "the new leader lost its term");
}

void gray_incidents::block_dialing() {
  const auto term = term_at(leader_);
  const auto blocked = draw_nodes(between(1, minority()), leader_);
  for (const auto id : blocked)
    cluster.wires().block_dialing(id, leader_, true);
  wait(static_cast<int64_t>(between(3 * second, 6 * second)));
  for (const auto id : blocked) {
    expect(!node(id).healthy(), "the follower is ready");
    expect_push(id, "no_leader");
  }
  expect_push(leader_);
  expect(term_at(leader_) == term, "it caused an election");
}

void gray_incidents::push_beyond_needed_member(raft::node_id member,
                                               uint64_t bytes) {
  auto stopped = draw_nodes(minority() + 1, leader_);
  std::erase(stopped, member);
  stopped.resize(minority());
  for (const auto id : stopped)
    cluster.switch_off(id);
  wait(2 * second);
  expect_push(leader_, "storage_full", bytes);
  expect_push(leader_);
  for (const auto id : stopped)
    cluster.switch_on(id);
  settle(120 * second);
}

void gray_incidents::import_beyond_disk() {
  auto& member = node(between(cluster.groups() + 1, cluster.nodes()));
  const auto disk_bytes = member.stored_bytes() + between(2 << 20, 3 << 20);
  member.set_disk_size(disk_bytes);
  wait(second);
  push_beyond_needed_member(member.id(), disk_bytes);
  const auto push_bytes = between(50'000, 100'000);
  // A disk this small has the headroom only for a snapshot that shrinks the
  // store, so the member always gets the start of the import.
  for (int n = 0; n < 4; ++n)
    expect_push(leader_, "ok", push_bytes, "import");
  wait(2 * second);
  if (between(0, 1))
    cluster.switch_off(member.id());
  for (uint64_t sent = 0; sent < disk_bytes * 5 / 4; sent += push_bytes)
    expect_push(leader_, "ok", push_bytes, "import");
  cluster.switch_on(member.id());
  const auto is_exhausted = [&] {
    return !member.up() || member.stored_bytes() >= disk_bytes;
  };
  expect(!eventually(is_exhausted, 10 * second), "the disk is exhausted");
  domain::delete_queue deletion;
  deletion.queue = "import";
  cluster.insist(deletion);
  expect(
    eventually([&] { return member.healthy() && cluster.lagging().empty(); },
               120 * second),
    "the member does not recover after the deletion");
}

void gray_incidents::fill_leader_disk() {
  node(leader_).set_disk_high(true);
  wait(static_cast<int64_t>(between(second / 5, 2 * second)));
  expect_push(draw_nodes(1, leader_).front());
}

// Not even a majority may take a tenant away from its data.
void gray_incidents::change_pin() {
  const auto most = has_data_ ? cluster.nodes() - 1 : minority();
  auto changed = draw_nodes(1 + between(1, most));
  const auto unchanged = changed.back();
  changed.pop_back();
  configure(changed, pinned_to(1 - group_));
  for (const auto id : changed)
    expect_push(id, "QUEEN_TENANT_GROUPS");
  expect_push(unchanged);
  configure(changed, pinned_to(group_));
}

void gray_incidents::enable_tenancy() {
  auto settings = pinned_to(group_);
  settings.tenancy_header = between(0, 1) == 1;
  if (!settings.tenancy_header)
    settings.tenant_claim = "tenant";
  auto changed = draw_nodes(between(2, cluster.nodes()));
  const auto unchanged = changed.back();
  changed.pop_back();
  configure(changed, settings);
  const bool may_serve = changed.size() <= minority();
  expect_push(changed.front());
  expect_push(unchanged, may_serve ? "ok" : "serves no tenant");
  expect(bool{node(unchanged).node()->tenants()->check_health()} == may_serve,
         "the health of a node without the setting is wrong");
  configure(changed, pinned_to(group_));
}

void gray_incidents::isolate_patient_leader() {
  node(leader_).set_election_timeout(
    static_cast<int64_t>(between(2 * second, 5 * second)));
  restart(leader_);
  expect(read(leader_) == "ok", "a read failed");
  for (const auto id : draw_nodes(cluster.nodes() - 1, leader_)) {
    cluster.wires().cut(leader_, id);
    cluster.wires().cut(id, leader_);
  }
  const auto is_replaced = [&] {
    const auto* current = cluster.leader_of(group_);
    return current && current->id() != leader_;
  };
  expect(eventually(is_replaced), "no other leader was elected");
  expect(read(leader_) != "ok", "the former leader served a read");
  node(leader_).set_election_timeout(machine_options{}.election_us);
  cluster.switch_off(leader_);
}

report gray_incidents::run() {
  std::vector<std::pair<const char*, void (gray_incidents::*)()>> incidents{
    {"a large request", &gray_incidents::send_large_request},
    {"a one-way link", &gray_incidents::block_dialing},
    {"a small disk", &gray_incidents::import_beyond_disk},
    {"a full leader", &gray_incidents::fill_leader_disk},
    {"different tenancy", &gray_incidents::enable_tenancy},
    {"a longer election timeout", &gray_incidents::isolate_patient_leader}};
  if (keeps_log_)
    incidents.emplace_back("an election on slow links",
                           &gray_incidents::elect_on_slow_links);
  if (cluster.groups() == 2)
    incidents.emplace_back("different pins", &gray_incidents::change_pin);
  cluster.check_effects();
  configure(draw_nodes(cluster.nodes()), pinned_to(group_));
  for (int round = 0; round < 3 && cluster.complaints_so_far().empty();
       ++round) {
    std::swap(incidents[between(0, incidents.size() - 1)], incidents.back());
    const auto [name, strike] = incidents.back();
    incidents.pop_back();
    incident_ = name;
    cluster.tell("INCIDENT " + incident_);
    (this->*strike)();
    limit_bandwidth(1, cluster.now_us());
    for (raft::node_id id = 1; id <= cluster.nodes(); ++id)
      cluster.switch_on(id);
    cluster.heal({});
    settle(120 * second);
    expect_push(any_node());
    has_data_ = true;
    expect(eventually([&] { return cluster.lagging().empty(); }),
           "a member stays behind");
  }
  return {cluster.complaints_so_far(),
          cluster.steps(),
          cluster.trace(),
          cluster.now_us(),
          cluster.waits().size(),
          cluster.actors()};
}

} // namespace

report run_gray_incidents(uint64_t seed, std::ostream* trace) {
  std::mt19937_64 random{seed};
  world::options options;
  options.seed = seed;
  options.nodes = random() % 4 == 0 ? 5 : 3;
  options.groups = random() % 2 == 0 ? 2 : 1;
  options.keeps_log = random() % 2 == 0;
  options.trace = trace;
  return gray_incidents{options, random()}.run();
}

} // namespace queen::sim
