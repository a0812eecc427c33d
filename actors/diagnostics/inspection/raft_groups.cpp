#include "actors/diagnostics/inspection/raft_groups.hpp"

#include "actors/domain/rows.hpp"
#include "actors/protocol/events.hpp"
#include "actors/replication/raft/raft_actor.hpp"

#include <algorithm>
#include <set>

#include <fmt/format.h>

namespace queen::actors {

namespace {

constexpr std::chrono::milliseconds inspection_timeout{1000};
// An election timeout plus the time that the new leader needs to start.
constexpr std::chrono::milliseconds transfer_timeout{5000};
constexpr std::chrono::milliseconds leader_poll_interval{20};

class inspect_task : public inspection_task {
public:
  inspect_task(std::vector<live_actor> actors,
               result_callback<std::vector<inspected_actor>> on_done)
    : actors_(std::move(actors)), on_done_(std::move(on_done)) {}

private:
  void start() override {
    inspect(std::move(actors_), true, [this](auto inspected) {
      on_done_(std::move(inspected));
      end();
    });
  }
  void on_timeout() override {}

  std::vector<live_actor> actors_;
  result_callback<std::vector<inspected_actor>> on_done_;
};

/// Sends one query to every tenant group. A `Result` stays empty until that
/// group's `Reply` arrives.
template <class Query, class Reply, class Result>
class broadcast_task : public inspection_task {
public:
  broadcast_task(std::vector<tenant_group_actor> groups,
                 result_callback<std::vector<Result>> on_done)
    : groups_(std::move(groups)), results_(groups_.size()),
      on_done_(std::move(on_done)) {}

private:
  void start() override {
    outstanding_ = groups_.size();
    for (size_t g = 0; g < groups_.size(); ++g)
      caf::anon_send(
        groups_[g],
        registry_query{Query{bind_to_task<Reply>(
          [task = std::static_pointer_cast<broadcast_task>(shared_from_this()),
           g](auto reply) { task->on_reply(g, std::move(reply)); })}});
  }

  void on_reply(size_t group, Reply reply) {
    if (timed_out())
      return;
    results_[group] = std::move(reply);
    if (--outstanding_ == 0)
      on_timeout();
  }
  void on_timeout() override {
    on_done_(std::move(results_));
    end();
  }

  std::vector<tenant_group_actor> groups_;
  std::vector<Result> results_;
  size_t outstanding_ = 0;
  result_callback<std::vector<Result>> on_done_;
};

class transfer_task : public inspection_task {
public:
  transfer_task(live_actor raft, raft::node_id self, raft::node_id target,
                result_callback<result<void>> on_done)
    : raft_(std::move(raft)), self_id_(self), target_(target),
      on_done_(std::move(on_done)) {}

private:
  void start() override {
    read_leader([this](uint64_t leader) {
      if (leader == target_)
        return finish({});
      if (leader != self_id_)
        return finish(not_leader(leader));
      auto on_started = bind_to_task<result<void>>(
        [task = std::static_pointer_cast<transfer_task>(shared_from_this())](
          result<void> started) {
          if (!task->timed_out())
            started ? task->await_leader() : task->finish(std::move(started));
        });
      caf::anon_send(caf::actor_cast<raft_actor>(raft_.handle),
                     leadership_transfer{target_, std::move(on_started)});
    });
  }

  static error not_leader(uint64_t leader) {
    return {
      errc::not_leader,
      leader == 0
        ? "the Raft group has no leader"
        : fmt::format("node {} leads the Raft group; send the request there",
                      leader)};
  }

  void read_leader(std::function<void(uint64_t)> on_leader) {
    inspect({raft_}, true, [on_leader = std::move(on_leader)](auto inspected) {
      if (inspected.empty() || !inspected[0].status)
        return;
      for (auto& field : inspected[0].status->state.fields())
        if (field.name == "leader")
          return on_leader(std::get<uint64_t>(field.content));
    });
  }

  void await_leader() {
    read_leader([this](uint64_t leader) {
      if (leader == target_)
        finish({});
      else
        run_after(leader_poll_interval, [this] { await_leader(); });
    });
  }

  void on_timeout() override {
    finish(
      error{errc::timeout, "the target node has not become the leader yet"});
  }
  void finish(result<void> outcome) {
    on_done_(std::move(outcome));
    end();
  }

  live_actor raft_;
  raft::node_id self_id_, target_;
  result_callback<result<void>> on_done_;
};

std::vector<live_actor> of_kind(const inspected_node& node,
                                std::initializer_list<std::string_view> kinds) {
  std::vector<live_actor> out;
  for (auto& actor : node.core)
    if (std::ranges::contains(kinds, actor.kind))
      out.push_back(actor);
  return out;
}

} // namespace

void show_groups(inspected_node node,
                 result_callback<std::vector<inspected_actor>> on_done) {
  inspection_task::launch(
    *node.system,
    std::make_shared<inspect_task>(of_kind(node, {"raft", "log-writer"}),
                                   std::move(on_done)),
    inspection_timeout);
}

std::vector<domain::uuid> tenants_in(const persistence::store& store,
                                     size_t limit) {
  std::set<domain::uuid> found;
  auto queues = domain::key::all_queues();
  auto rows = store.scan(queues, domain::key::prefix_end(queues));
  rows->seek(queues);
  while (rows->valid() && found.size() < limit) {
    domain::uuid tenant;
    std::string name;
    if (!domain::key::parse_queue(rows->key(), tenant, name))
      break;
    found.insert(tenant);
    rows->seek(domain::key::prefix_end(domain::key::queues_of(tenant)));
  }
  // Every tenant with KV data has one version row.
  auto versions = domain::key::kv_version({}).str().substr(0, 1);
  auto keys = store.scan(versions, domain::key::prefix_end(versions));
  size_t scanned = 0;
  for (keys->seek(versions); keys->valid() && scanned < limit;
       keys->next(), ++scanned) {
    domain::uuid tenant;
    auto bytes = keys->key().substr(versions.size());
    std::copy_n(bytes.begin(), std::min(bytes.size(), tenant.bytes.size()),
                tenant.bytes.begin());
    if (!events::is_storage_tenant(tenant))
      found.insert(tenant);
  }
  std::vector<domain::uuid> out{found.begin(), found.end()};
  out.resize(std::min(out.size(), limit));
  return out;
}

void summarize_groups(
  inspected_node node,
  result_callback<std::vector<std::optional<group_summary>>> on_done) {
  inspection_task::launch(
    *node.system,
    std::make_shared<broadcast_task<summarize_group, group_summary,
                                    std::optional<group_summary>>>(
      node.groups, std::move(on_done)),
    inspection_timeout);
}

void show_recent(inspected_node node,
                 result_callback<std::vector<recent_ptr>> on_done) {
  inspection_task::launch(
    *node.system,
    std::make_shared<broadcast_task<list_recent, recent_ptr, recent_ptr>>(
      node.groups, std::move(on_done)),
    inspection_timeout);
}

void transfer_leadership(inspected_node node, uint32_t group,
                         raft::node_id self, raft::node_id target,
                         result_callback<result<void>> on_done) {
  for (auto& actor : of_kind(node, {"raft"}))
    if (actor.group == group)
      return inspection_task::launch(*node.system,
                                     std::make_shared<transfer_task>(
                                       actor, self, target, std::move(on_done)),
                                     transfer_timeout);
  on_done(error{errc::not_found, "there is no such raft group"});
}

} // namespace queen::actors
