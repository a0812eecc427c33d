#include "tests/sim/ready.hpp"

#include "actors/partition/group_filter.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/world.hpp"

namespace queen::sim {

namespace {

using namespace domain;

// Only pops that have waited this long are checked.
constexpr int64_t waited_us = second;
// Margin for leases of an earlier leader (QUEEN_RAFT_MAX_CLOCK_SKEW_MS).
constexpr int64_t skew_us = second / 2;

class deliverable_finder {
public:
  deliverable_finder(const persistence::store& store, time_us now,
                     const pop& request)
    : store_(store), now_(now), pop_(request) {}

  /// Describes the positions from which the pop could be served.
  std::vector<std::string> find() {
    auto prefix = key::queues_of(pop_.tenant);
    auto rows = store_.scan(prefix, key::prefix_end(prefix));
    for (rows->seek(prefix); rows->valid(); rows->next())
      if (auto queue = decode_queue(rows->value()); queue && matches(*queue))
        scan(*queue);
    return std::move(found_);
  }

private:
  bool matches(const queue_record& queue) const {
    if (pop_.queue)
      return queue.name == *pop_.queue;
    return (pop_.name_space.empty() || queue.name_space == pop_.name_space) &&
           (pop_.task.empty() || queue.task == pop_.task);
  }

  void scan(const queue_record& queue) {
    if (store_.get(key::flow(queue.id, pop_.group)))
      return; // the workload `flow` checks that limits let its pops through
    std::optional<group_record> group;
    auto own = store_.get(key::group(pop_.tenant, queue.name, pop_.group));
    if (own)
      if (auto known = decode_group(*own))
        group = *known;
    if (group ? group->paused : pop_.group != queue_mode_group)
      return; // paused, or it will start at new messages
    auto prefix = key::partitions_of(queue.id);
    auto rows = store_.scan(prefix, key::prefix_end(prefix));
    for (rows->seek(prefix); rows->valid(); rows->next()) {
      queue_id id = 0;
      partition_id partition = 0;
      auto row = decode_partition(rows->value());
      if (row && key::parse_partition(rows->key(), id, partition) &&
          (!pop_.partition || *pop_.partition == row->name))
        scan(queue, partition, *row, group);
    }
  }

  void scan(const queue_record& queue, partition_id id,
            const partition_row& row,
            const std::optional<group_record>& group) {
    actors::stored_blocks blocks{store_, queue.id, id};
    auto from = row.log_start, undelivered = from;
    auto bytes = store_.get(key::cursor(queue.id, pop_.group, id));
    if (bytes) {
      auto cursor = decode_cursor(*bytes);
      if (!cursor ||
          (!cursor->lease_id.nil() && cursor->expires_at + skew_us > now_))
        return; // leased
      if (held_until(*cursor, queue.options) > now_)
        return; // delayed by an ack
      from = std::max(from, cursor->cursor);
      undelivered = cursor->seen_below;
    } else if (group) {
      from = std::max(from, actors::start_of(*group, row, blocks));
    }
    if (from < row.next && group && !group->where.empty())
      from = actors::count_accepted(actors::group_filter{*group}, blocks,
                                    {queue.name, row.name}, from, row.next)
               ->first.value_or(row.next);
    if (from >= row.next)
      return;
    // With conflation the newest message is delivered, so its delay counts.
    auto next =
      blocks.holding(group && group->conflation ? row.next - 1 : from);
    auto& options = queue.options;
    if (!next ||
        next->created_at() + int64_t{options.delayed_processing} * second >
          now_ ||
        (from >= undelivered &&
         next->created_at() + int64_t{options.window_buffer} * second > now_))
      return; // delayed, or in its window
    found_.push_back("offset " + std::to_string(from) + " of " + queue.name +
                     "/" + row.name);
  }

  const persistence::store& store_;
  const time_us now_;
  const pop& pop_;
  std::vector<std::string> found_;
};

} // namespace

std::vector<std::string>
deliverable_to(const pop& pop, const persistence::store& store, time_us now) {
  return deliverable_finder{store, now, pop}.find();
}

complaints ready_check::poll(world& cluster) {
  complaints out;
  std::set<std::string> now;
  for (auto& command : cluster.waiting_pops(waited_us)) {
    auto& pop = std::get<domain::pop>(*command);
    auto group = cluster.group_of(*command);
    auto leader = cluster.leader_of(group);
    if (!leader)
      continue;
    for (auto& position : deliverable_to(pop, leader->node()->store(group),
                                         leader->time_of(group))) {
      auto complaint = "a pop of group " + pop.group + " waits, " +
                       to_string(pop.request_id) + ", while it could have " +
                       position;
      if (before_.count(complaint))
        out.push_back(complaint);
      now.insert(std::move(complaint));
    }
  }
  before_ = std::move(now);
  return out;
}

} // namespace queen::sim
