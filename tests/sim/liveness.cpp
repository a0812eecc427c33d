#include "tests/sim/liveness.hpp"

#include "actors/domain/operations.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/partition/block_reader.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/ready.hpp"
#include "tests/sim/world.hpp"

#include <algorithm>

namespace queen::sim {

namespace {

// For the work that an unfair schedule has left behind.
constexpr int64_t catch_up_us = 100'000;
constexpr int64_t complete_us = 100'000;

/// What one leader could complete now, according to its store.
class completable_work {
public:
  completable_work(const persistence::store& store, domain::time_us now,
                   std::set<std::string>& found)
    : store_(store), now_(now), found_(found) {}

  void add_request(const std::string& name, const domain::command& command) {
    if (domain::max_wait_ms(command) == 0)
      found_.insert(name + " has no response");
    else if (const auto* pop = std::get_if<domain::pop>(&command))
      for (const auto& position : deliverable_to(*pop, store_, now_))
        found_.insert(name + " does not receive " + position);
    else if (const auto* watch = std::get_if<domain::watch_keys>(&command))
      add_watch(name, *watch);
    else if (const auto* fetch = std::get_if<domain::fetch>(&command))
      add_fetch(name, *fetch);
  }

  // The timers of a full queue wait for space.
  void add_timers() {
    namespace key = domain::key;
    const auto rows =
      store_.scan(key::timers_due(), key::timers_due_from(now_));
    for (rows->seek(key::timers_due()); rows->valid(); rows->next()) {
      domain::time_us due = 0;
      domain::uuid tenant;
      std::string name, timer_key;
      domain::require_key(
        key::parse_timer_due(rows->key(), due, tenant, name, timer_key));
      const auto queue = queue_named(tenant, name);
      if (!queue || queue->options.max_stored_bytes == 0)
        found_.insert("timer " + name + "/" + timer_key + ", due at " +
                      std::to_string(due) + ", does not fire");
    }
  }

private:
  std::optional<domain::queue_record>
  queue_named(const domain::uuid& tenant, const std::string& name) const {
    return domain::read_row<domain::queue_record>(
      store_, domain::key::queue(tenant, name));
  }

  void add_watch(const std::string& name, const domain::watch_keys& watch) {
    const auto changes = domain::scan_prefix(
      store_, domain::key::changes_of(watch.tenant, watch.ns),
      domain::key::change(watch.tenant, watch.ns, watch.after + 1, ""));
    for (; changes->valid(); changes->next()) {
      domain::uuid tenant;
      std::string ns, key;
      domain::version_t version = 0;
      domain::require_key(
        domain::key::parse_change(changes->key(), tenant, ns, version, key));
      if (watch.key ? *watch.key != key : !key.starts_with(watch.prefix))
        continue;
      const auto row = domain::read_row<domain::kv_row>(
        store_, domain::key::kv(tenant, ns, key));
      const bool is_news =
        row ? row->version == version &&
                (row->expires_at == 0 || row->expires_at > now_)
            : watch.after != 0;
      if (is_news)
        found_.insert(name + " does not report version " +
                      std::to_string(version) + " of " + key);
    }
  }

  void add_fetch(const std::string& name, const domain::fetch& fetch) {
    for (const auto& entry : fetch.entries) {
      const auto queue = queue_named(fetch.tenant, entry.queue);
      if (!queue || fetch.min_bytes > 1)
        continue;
      const auto id = domain::read_row<uint64_t>(
        store_, domain::key::partition_by_name(queue->id, entry.partition));
      const auto row =
        actors::stored_blocks{store_, queue->id, id.value_or(0)}.row();
      if (row && row->log_start <= entry.offset && entry.offset < row->next)
        found_.insert(name + " does not receive the messages of " +
                      entry.queue + "/" + entry.partition);
    }
  }

  const persistence::store& store_;
  domain::time_us now_;
  std::set<std::string>& found_;
};

std::set<std::string> find_completable_work(world& cluster) {
  std::set<std::string> found;
  for (uint32_t group = 0; group < cluster.groups(); ++group) {
    const auto now = cluster.cluster_time(group);
    if (!now)
      continue;
    completable_work work{cluster.leader_store(group), *now, found};
    work.add_timers();
    for (const auto& [name, command] : cluster.open_requests())
      if (cluster.group_of(*command) == group)
        work.add_request(name, *command);
  }
  return found;
}

} // namespace

complaints check_liveness(world& cluster) {
  const auto modes = cluster.schedule();
  cluster.set_schedule({});
  cluster.hold_requests(catch_up_us + complete_us);
  cluster.run_until(cluster.now_us() + catch_up_us);
  const auto before = find_completable_work(cluster);
  cluster.run_until(cluster.now_us() + complete_us);
  const auto after = find_completable_work(cluster);
  cluster.set_schedule(modes);
  complaints stalled;
  std::set_intersection(before.begin(), before.end(), after.begin(),
                        after.end(), std::back_inserter(stalled));
  return stalled;
}

} // namespace queen::sim
