#include "tests/sim/ready.hpp"

#include "actors/partition/group_filter.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/world.hpp"

namespace queen::sim {

namespace {

using namespace domain;

// A pop is looked for when it has waited for so long.
constexpr int64_t waited_us = second;
// Against leases of an earlier leader (QUEEN_RAFT_MAX_CLOCK_SKEW_MS).
constexpr int64_t skew_us = second / 2;

class looker {
public:
  looker(const persistence::store& store, time_us now, const pop& what)
    : store_(store), now_(now), what_(what) {}

  /// Where the pop could have messages from, for people.
  std::vector<std::string> find() {
    auto all = key::queues_of(what_.tenant);
    auto rows = store_.scan(all, key::prefix_end(all));
    for (rows->seek(all); rows->valid(); rows->next())
      if (auto queue = decode_queue(rows->value()); queue && wanted(*queue))
        look_at(*queue);
    return std::move(found_);
  }

private:
  bool wanted(const queue_record& queue) const {
    if (what_.queue)
      return queue.name == *what_.queue;
    return (what_.name_space.empty() || queue.name_space == what_.name_space) &&
           (what_.task.empty() || queue.task == what_.task);
  }

  void look_at(const queue_record& queue) {
    std::optional<group_record> group;
    auto own = store_.get(key::group(what_.tenant, queue.name, what_.group));
    if (own)
      if (auto known = decode_group(*own))
        group = *known;
    if (group ? group->paused : what_.group != queue_mode_group)
      return; // or it begins with what comes now
    auto all = key::partitions_of(queue.id);
    auto rows = store_.scan(all, key::prefix_end(all));
    for (rows->seek(all); rows->valid(); rows->next()) {
      queue_id id = 0;
      partition_id partition = 0;
      auto row = decode_partition(rows->value());
      if (row && key::parse_partition(rows->key(), id, partition) &&
          (!what_.partition || *what_.partition == row->name))
        look_at(queue, partition, *row, group);
    }
  }

  void look_at(const queue_record& queue, partition_id id,
               const partition_row& row,
               const std::optional<group_record>& group) {
    actors::stored_blocks blocks{store_, queue.id, id};
    auto from = row.log_start, unseen = from;
    auto bytes = store_.get(key::cursor(queue.id, what_.group, id));
    if (bytes) {
      auto cursor = decode_cursor(*bytes);
      if (!cursor ||
          (!cursor->lease_id.nil() && cursor->expires_at + skew_us > now_))
        return; // leased
      if (held_until(*cursor, queue.options) > now_)
        return; // an ack said so
      from = std::max(from, cursor->cursor);
      unseen = cursor->seen_below;
    } else if (group) {
      from = std::max(from, actors::start_of(*group, row, blocks));
    }
    if (from < row.next && group && !group->where.empty())
      from = actors::count_taken(actors::group_filter{*group}, blocks,
                                 {queue.name, row.name}, from, row.next)
               ->first.value_or(row.next);
    if (from >= row.next)
      return;
    // One that conflates has the newest, which the others may wait for.
    auto next =
      blocks.holding(group && group->conflation ? row.next - 1 : from);
    auto& options = queue.options;
    if (!next ||
        next->created_at() + int64_t{options.delayed_processing} * second >
          now_ ||
        (from >= unseen &&
         next->created_at() + int64_t{options.window_buffer} * second > now_))
      return; // delayed, or in its window
    found_.push_back("offset " + std::to_string(from) + " of " + queue.name +
                     "/" + row.name);
  }

  const persistence::store& store_;
  const time_us now_;
  const pop& what_;
  std::vector<std::string> found_;
};

} // namespace

complaints ready_check::look(world& in) {
  complaints out;
  std::set<std::string> now;
  for (auto& command : in.waiting_pops(waited_us)) {
    auto& pop = std::get<domain::pop>(*command);
    auto group = in.group_of(*command);
    auto leader = in.leader_of(group);
    if (!leader)
      continue;
    looker look{leader->node()->store(group), leader->time_of(group), pop};
    for (auto& where : look.find()) {
      auto what = "a pop of group " + pop.group + " waits, " +
                  to_string(pop.request_id) + ", while it could have " + where;
      if (before_.count(what))
        out.push_back(what);
      now.insert(std::move(what));
    }
  }
  before_ = std::move(now);
  return out;
}

} // namespace queen::sim
